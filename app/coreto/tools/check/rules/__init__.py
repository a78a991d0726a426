"""The rules about clients (C), servers (S), references (R) and whole systems (P)."""
