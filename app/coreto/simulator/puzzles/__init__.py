"""Puzzles: one rule of the protocol is off, and a player who controls the network must make the chat go wrong.

`reading` reads a puzzle's script, and `game` plays it, move by move, on the virtual servers of `stage`. `board` is what
the player sees after each move, and `judge` decides whether the player has won.
"""
