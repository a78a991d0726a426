"""The web server: routes, access control and static files."""
