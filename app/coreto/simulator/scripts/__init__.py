"""Protocol scripts, whose commands control each delivery and each crash. Start with `script`."""
