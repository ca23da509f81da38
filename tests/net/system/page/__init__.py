"""The web page of confmand in Chromium. PAGE_KEYS sizes a directory; PAGE_SCREENSHOTS names a folder."""
