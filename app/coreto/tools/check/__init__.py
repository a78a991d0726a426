"""`coreto check`: tests a client, server or reference that somebody else wrote."""
