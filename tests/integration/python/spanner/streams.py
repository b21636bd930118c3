"""Reads large results, and reads through a proxy that cuts the connection after every n bytes."""

import itertools
import os

from google.cloud.spanner_admin_database_v1 import DatabaseDialect
from google.cloud.spanner_v1 import param_types

from helpers.checks import expect, say
from helpers.spanner_checks import ALL, Proxy, connect, mutate, new_database, query, read

SERVER = os.environ["SPANNER_EMULATOR_HOST"]
database = new_database(
    "streams", "CREATE TABLE items (id bigint PRIMARY KEY, note text, notes text[], numbers float8[])"
)

# Each of these values needs several messages.
large = [-1, "ü" * 1_200_000, ["", None, "🙂" * 600_000] + ["x" * 999] * 1_500, [1.5, float("inf"), None] * 40_000]
columns = ["id", "note", "notes", "numbers"]
mutate(database, ("insert", "items", columns, [large]))
assert read(database, "items", columns) == [large], "a row in chunks"
mutate(database, ("delete", "items", ALL))


def chunks_of_every_shape():
    """Lets a message end inside, before and after each part of nested lists. The shapes are those of Google's cases for
    clients."""
    google, long_text = new_database("chunks", dialect=DatabaseDialect.GOOGLE_STANDARD_SQL), "ü" * 530_000
    shapes = {
        "[{0}, NULL, '', {1}, {2}]": lambda a, b, c: [a, None, "", b, c],
        "[STRUCT({0} AS a, {1} AS b), ({2}, '')]": lambda a, b, c: [[a, b], [c, ""]],
        "[STRUCT([STRUCT({0} AS a), STRUCT({1})] AS b), STRUCT([STRUCT({2} AS a)])]": lambda a, b, c: [
            [[[a], [b]]],
            [[[c]]],
        ],
        "[STRUCT({0} AS a, 1.5 AS b, [{1}] AS c, 7 AS d), ({2}, NULL, [], 8)]": lambda a, b, c: [
            [a, 1.5, [b], 7],
            [c, None, [], 8],
        ],
    }
    for shape, expected in shapes.items():
        for lengths in itertools.product(["@long", "'x'"], repeat=3):
            value = expected(*(long_text if length == "@long" else "x" for length in lengths))
            text = f"SELECT {shape.format(*lengths)}, n FROM UNNEST([1, 2]) n ORDER BY n"
            assert query(google, text, {"long": long_text}, {"long": param_types.STRING}) == [[value, 1], [value, 2]], (
                text
            )


chunks_of_every_shape()

rows = [[id, f"{id:0100}"] for id in range(1_500)]
mutate(database, ("insert", "items", columns[:2], rows))
for limit in 9_007, 50_009:
    proxy = Proxy([SERVER], limit)
    cut = connect("streams", proxy.address)
    # The snapshot must stay although the rows change between two parts.
    with cut.snapshot() as snapshot:
        result = iter(snapshot.read("items", columns[:2], ALL))
        first = next(result)
        mutate(database, ("insert_or_update", "items", columns[:2], [[-5, "new"]]))
        assert [first, *result] == rows, f"a read that is cut after {limit} bytes"
    mutate(database, ("delete", "items", ALL), ("insert", "items", columns[:2], rows))
    assert proxy.cuts > 100_000 // limit, proxy.cuts

expect(
    query(cut, "SELECT id, note FROM items WHERE id >= $1 ORDER BY note DESC", {"p1": 0}, {"p1": param_types.INT64}),
    rows[::-1],
)
expect(
    sorted(query(cut, "SELECT DISTINCT a.id, b.note FROM items a JOIN items b USING (note)")),
    rows,
    "a query without an order",
)


def change(transaction):
    assert list(transaction.read("items", columns[:2], ALL)) == rows
    return list(transaction.execute_sql("UPDATE items SET note = note || '!' RETURNING id, note"))


changed = [[id, note + "!"] for id, note in rows]
expect(cut.run_in_transaction(change), changed, "DML whose result is cut")
expect(read(database, "items", columns[:2]), changed)
say("done")
