"""Turns the events of a journal into the frames that a browser draws."""
