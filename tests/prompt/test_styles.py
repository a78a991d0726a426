"""Colours of the prompt: readable on every ground."""

import re

import pytest

from coreto.output.styles import STYLES

CONTRAST_MIN = 4.0
"""Between letters and ground; WCAG 2.2 asks 4.5 of small text and 3 of large text, and no colour has more than 4.58
with both black and white."""


def luminance(color: str) -> float:
    """The relative luminance of `#rrggbb`, as WCAG 2.2 defines it."""
    shares = [int(color[place : place + 2], 16) / 255 for place in (1, 3, 5)]
    red, green, blue = (c / 12.92 if c <= 0.04045 else ((c + 0.055) / 1.055) ** 2.4 for c in shares)
    return 0.2126 * red + 0.7152 * green + 0.0722 * blue


@pytest.mark.parametrize("name", STYLES)
def test_every_colour_can_be_read_on_black_and_on_white(name):
    assert "ansi" not in STYLES[name], "what such a colour looks like is not known"
    for color in re.findall("#[0-9a-f]{6}", STYLES[name]):
        light = luminance(color) + 0.05
        assert min(light / 0.05, 1.05 / light) >= CONTRAST_MIN
