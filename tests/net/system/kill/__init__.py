"""Members that are killed or paused lose no write and no lock."""
