"""Collections, user-defined types, tuples and vectors, written and read as Python values by prepared statements."""

from dataclasses import dataclass

from cassandra import InvalidRequest
from cassandra.query import UNSET_VALUE

from helpers.common import cluster, expect, keyspace, refused, say


@dataclass(frozen=True)
class Address:
    street: str
    zip: int


@dataclass(frozen=True)
class Person:
    name: str
    homes: list
    tags: set


with cluster() as c:
    session = c.connect()
    keyspace(session, "collections")

    def run(text, *values):
        return session.execute(session.prepare(text), values)

    # Lists, sets and maps, as a whole and by element.
    session.execute("CREATE TABLE t (id int PRIMARY KEY, l list<int>, s set<text>, m map<text, int>)")

    def stored():
        return tuple(run("SELECT l, s, m FROM t WHERE id = ?", 1).one())

    run("INSERT INTO t (id, l, s, m) VALUES (?, ?, ?, ?)", 1, [3, 1, 3], {"b", "a"}, {"x": 1, "y": 2})
    expect(stored(), ([3, 1, 3], {"a", "b"}, {"x": 1, "y": 2}))
    run("UPDATE t SET l = l + ?, s = s + ?, m = m + ? WHERE id = ?", [4, 5], {"b", "c"}, {"y": 3, "z": 4}, 1)
    run("UPDATE t SET l = ? + l WHERE id = ?", [8, 9], 1)
    expect(stored(), ([8, 9, 3, 1, 3, 4, 5], {"a", "b", "c"}, {"x": 1, "y": 3, "z": 4}), "after additions")
    run("UPDATE t SET l = l - ?, s = s - ?, m = m - ? WHERE id = ?", [3, 7], {"a", "q"}, {"x", "q"}, 1)
    expect(stored(), ([8, 9, 1, 4, 5], {"b", "c"}, {"y": 3, "z": 4}), "after removals")
    run("UPDATE t SET l[?] = ?, m[?] = ? WHERE id = ?", 1, 10, "new", 5, 1)
    run("DELETE l[?], s[?], m[?] FROM t WHERE id = ?", 0, "b", "y", 1)
    expect(stored(), ([10, 1, 4, 5], {"c"}, {"new": 5, "z": 4}), "after changes of single elements")
    refused(
        lambda: run("UPDATE t SET l[?] = ? WHERE id = ?", 4, 0, 1),
        InvalidRequest,
        "List index 4 out of bound, list has size 4",
    )
    row = run("SELECT m[?] AS one, m[?..?] AS some, s[?] AS missing FROM t WHERE id = ?", "z", "a", "p", "b", 1).one()
    expect(tuple(row), (4, {"new": 5}, None), "selected elements")
    for relation, value in (("l CONTAINS ?", 4), ("s CONTAINS ?", "c"), ("m CONTAINS ?", 5), ("m CONTAINS KEY ?", "z")):
        found = run(f"SELECT id FROM t WHERE {relation} ALLOW FILTERING", value)
        expect([row.id for row in found], [1], relation)

    # An unset value changes nothing. An empty collection is null.
    run("INSERT INTO t (id, l, s, m) VALUES (?, ?, ?, ?)", 1, UNSET_VALUE, set(), {"only": 1})
    expect(stored(), ([10, 1, 4, 5], None, {"only": 1}))
    many = {str(n) for n in range(10_000)}
    run("UPDATE t SET s = ? WHERE id = ?", many, 1)
    run("UPDATE t SET s = s - ? WHERE id = ?", {"77"}, 1)
    expect(set(stored()[1]), many - {"77"}, "a large set")

    # User-defined types, which the driver converts to Python classes.
    session.execute("CREATE TYPE address (street text, zip int)")
    session.execute("CREATE TYPE person (name text, homes list<frozen<address>>, tags set<text>)")
    c.register_user_type("collections", "address", Address)
    c.register_user_type("collections", "person", Person)
    session.execute("""
        CREATE TABLE people (
            id int PRIMARY KEY, home address, person frozen<person>, by_year map<int, frozen<address>>)""")
    here, there = Address("High Street", 5), Address("Low Street", None)
    ada = Person("Ada", [here, there], {"x", "y"})
    run("INSERT INTO people (id, home, person, by_year) VALUES (?, ?, ?, ?)", 1, here, ada, {1990: there, 2026: here})
    row = run("SELECT home, person, by_year FROM people WHERE id = ?", 1).one()
    expect(tuple(row), (here, ada, {1990: there, 2026: here}))
    run("UPDATE people SET home.zip = ? WHERE id = ?", 6, 1)
    run("DELETE home.street FROM people WHERE id = ?", 1)
    row = run("SELECT home, person.name AS name FROM people WHERE id = ?", 1).one()
    expect(tuple(row), (Address(None, 6), "Ada"), "single fields")
    session.execute("INSERT INTO people (id, home) VALUES (%s, %s)", (2, here))
    expect(run("SELECT home FROM people WHERE id = ?", 2).one().home, here, "written without a prepared statement")

    # Tuples, vectors, and collections in each other.
    session.execute("""
        CREATE TABLE nested (
            id int, place frozen<tuple<int, text>>,
            deep frozen<map<text, list<set<int>>>>, pairs list<frozen<tuple<int, text>>>,
            v vector<float, 3>, words vector<text, 2>,
            PRIMARY KEY (id, place))""")
    insert = session.prepare("INSERT INTO nested (id, place, deep, pairs, v, words) VALUES (1, ?, ?, ?, ?, ?)")
    values = {"a": [{2, 1}, {3}], "b": []}, [(1, "one"), (2, None)], [0.5, -1.0, 2.0], ["", "word"]
    for place in ((2, "a"), (1, "b"), (1, None), (1, "a")):
        session.execute(insert, (place, *values))
    rows = list(run("SELECT place, deep, pairs, v, words FROM nested WHERE id = 1"))
    expect([row.place for row in rows], [(1, None), (1, "a"), (1, "b"), (2, "a")], "the order of tuples")
    for row in rows:
        expect(tuple(row)[1:], values)
    expect(run("SELECT v FROM nested WHERE id = 1 AND place = ?", (1, "b")).one().v, [0.5, -1.0, 2.0])
    say("done")
