"""Takes the Django project in `../django` from an empty database through its migrations to its own tests."""

import json
import sys
from pathlib import Path

from helpers.checks import expect, expect_in, output_of, say
from helpers.postgresql_checks import connect, rows

PROJECT = Path(__file__).parents[2] / "django"


def manage(*arguments):
    return output_of(sys.executable, "manage.py", *arguments, cwd=PROJECT)


def migrate_rows_forward_and_backward(db):
    manage("migrate", "library", "0001")
    db.execute("INSERT INTO library_book (name, writer, price, published) VALUES ('Emma', 'Austen', 9, '1815-12-23')")
    manage("migrate")
    query = "SELECT title, name, price::text, copies FROM library_book JOIN library_author a ON a.id = author_id"
    expect(rows(db, query), [("Emma", "Austen", "9.00", 1)])
    manage("migrate", "library", "0001")
    expect(rows(db, "SELECT name, writer, price FROM library_book"), [("Emma", "Austen", 9)])
    manage("migrate")
    expect_in(manage("makemigrations", "--check"), "No changes detected")


def inspect_tables():
    expect_in(
        manage("inspectdb"),
        "author = models.ForeignKey(LibraryAuthor, models.DO_NOTHING)",
        "price = models.DecimalField(max_digits=7, decimal_places=2)",
        "name = models.CharField(unique=True, max_length=100)",
        "id = models.BigAutoField(primary_key=True)",
        "unique_together = (('book', 'tag'),)",
    )


def flush_load_and_dump(db):
    manage("flush", "--no-input")
    expect(rows(db, "SELECT * FROM library_book"), [])
    manage("loaddata", "books")
    fixture = json.loads((PROJECT / "library/fixtures/books.json").read_bytes())
    expect(json.loads(manage("dumpdata", "library.book", "library.author", "library.tag")), fixture)
    expect(rows(db, "INSERT INTO library_author (name) VALUES ('next') RETURNING id"), [(3,)], "the sequence")


with connect() as connection:
    migrate_rows_forward_and_backward(connection)
    inspect_tables()
    flush_load_and_dump(connection)
expect_in(manage("test", "--no-input"), "Found 8 test(s)")
say("done")
