"""Web pages for the tap and the checker."""
