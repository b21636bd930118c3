"""Commits two transactions at once, each of which reads a row in the range where the other one writes.

Each prepares where the other decides. With slow syncs, their attempts overlap unless they pause for different times.
"""

from concurrent.futures import ThreadPoolExecutor

import psycopg

from helpers.checks import expect, say
from helpers.postgresql_checks import connect, value


def commit(session):
    try:
        session.execute("COMMIT")
    except psycopg.Error as error:
        return f"{error.sqlstate} {error.diag.message_primary}"
    return "committed"


db, first, second = connect(), connect(), connect()
db.execute("CREATE TABLE doctors (id int PRIMARY KEY, shifts int)")
db.execute("INSERT INTO doctors VALUES (1, 0), (11, 0)")
db.execute("ALTER TABLE doctors SPLIT AT VALUES (0), (10)")
say("ready")
input()

for shifts in range(4):
    for session, own in (first, 1), (second, 11):
        session.execute("BEGIN ISOLATION LEVEL SERIALIZABLE")
        expect(value(session, "SELECT sum(shifts) FROM doctors"), shifts)
        session.execute("UPDATE doctors SET shifts = shifts + 1 WHERE id = %s", [own])
    with ThreadPoolExecutor(2) as threads:
        outcomes = sorted(threads.map(commit, [first, second]))
    expect(outcomes, ["40001 could not serialize access due to concurrent update", "committed"])
say("done")
