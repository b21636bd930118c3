"""Tables, indexes, sequences and committed rows survive a kill, and an open transaction does not. A server that stops
tells its clients why."""

from costly.postgresql import ENDLESS
from helpers.checks import expect, say, wait_for_line
from helpers.postgresql_checks import Wire, connect, message, rejects, rows, value

db = connect()
db.execute("CREATE TABLE notes (id serial PRIMARY KEY, text text UNIQUE)")
for number in range(50):
    db.execute("INSERT INTO notes (text) VALUES (%s)", [f"note {number}"])
db.execute("DELETE FROM notes WHERE id > 40")
stored = rows(db, "SELECT * FROM notes ORDER BY id")
db.execute("BEGIN; UPDATE notes SET text = 'not committed' WHERE id = 1")
say("kill")
wait_for_line("restarted")

db = connect()
expect(rows(db, "SELECT * FROM notes ORDER BY id"), stored)
expect(value(db, "SELECT id FROM notes WHERE text = 'note 7'"), 8)
rejects(db, "INSERT INTO notes (text) VALUES ('note 7')", "23505")
assert value(db, "INSERT INTO notes (text) VALUES ('new') RETURNING id") > 50
db.execute("UPDATE notes SET text = 'committed' WHERE id = 1")

idle, busy, *waiting = clients = [Wire() for _ in range(60)]
# A cancelled statement races with the end of its connection, and must not send the error a second time.
for client in waiting:
    client.send(message("Q", "SELECT pg_sleep(600)"))
busy.send(message("Q", ENDLESS))
say("stop")
expect({client.ask() for client in clients}, {"57P01 closed"})
wait_for_line("restarted")
expect(value(connect(), "SELECT text FROM notes WHERE id = 1"), "committed")
say("done")
