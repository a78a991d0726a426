"""The released name of `coreto.views.picture`."""
