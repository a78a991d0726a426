"""Checks one program between stand-ins for the others."""
