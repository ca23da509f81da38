"""Mixed clusters and stored data of several platforms. tests/platforms.sh runs these."""
