"""The pages of the tap and of the check."""
