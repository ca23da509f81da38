"""The options, endpoints and errors of confmand."""
