"""The released name of `coreto.views.picture.draw`."""

from coreto.views.picture.draw import draw_svg, draw_text, picture_of, plot_svg, plot_text, write_lines, write_shiviz

__all__ = ["draw_svg", "draw_text", "picture_of", "plot_svg", "plot_text", "write_lines", "write_shiviz"]
