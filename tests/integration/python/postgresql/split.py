"""Splits the keys so that the tables of all later databases are outside the first range. Prints the nodes of their
range."""

from helpers.checks import expect, say
from helpers.postgresql_checks import connect, rows

db = connect()
db.execute("CREATE TABLE last_in_first_range (id int PRIMARY KEY)")
db.execute("ALTER TABLE last_in_first_range SPLIT AT VALUES (0)")
db.execute("CREATE DATABASE outside")
db = connect(dbname="outside")
db.execute("CREATE TABLE sample (id int PRIMARY KEY)")
[(number, *_, nodes)] = rows(db, "SHOW RANGES FROM TABLE sample")
expect(number, 1)
say(nodes)
