"""These tests need only what the README installs, except for one of confmand."""
