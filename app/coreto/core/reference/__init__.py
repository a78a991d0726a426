"""The reference: tracks live servers and assigns their ranks."""
