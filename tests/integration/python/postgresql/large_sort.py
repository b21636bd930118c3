"""Sorts 400 MB of rows."""

from helpers.checks import expect
from helpers.postgresql_checks import connect, value

ROWS = "SELECT repeat('a', 10000) || x v FROM generate_series(1, 41000) x ORDER BY v"
expect(value(connect(), f"SELECT sum(length(v)) > 4e8 FROM ({ROWS}) sorted"), True)
