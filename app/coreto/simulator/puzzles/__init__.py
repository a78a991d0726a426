"""Puzzles: with one protocol rule disabled, the player controls the network and tries to break the chat.

`reading` parses a puzzle's script, and `game` plays it, move by move, on the virtual servers of `stage`. `board` is
what the player sees after each move, and `judge` decides whether the player has won.
"""
