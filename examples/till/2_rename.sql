-- SQLite rewrites the views and triggers, and the names that tills use stay as they are.
ALTER TABLE lines RENAME COLUMN cents TO unit_cents;
ALTER TABLE products RENAME COLUMN name TO title;
