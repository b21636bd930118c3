"""Clients that use rows at QUORUM while the nodes of a cluster are killed, one after the other. The driver has its
default policies, so it sends a request to the next node if a connection breaks.

Some clients write rows and read them again, others increment a number by compare-and-set, and others add to a counter.
The program prints `busy` when all clients work. After each line on standard input, it waits until every client has got
an answer again, and prints `served`. At the end of its input, it checks that nothing acknowledged is lost, and that
nothing is counted twice."""

import itertools
import threading

from cassandra import ConsistencyLevel, OperationTimedOut, Timeout, Unavailable
from cassandra.cluster import NoHostAvailable
from cassandra.connection import ConnectionException
from cassandra.policies import FallthroughRetryPolicy
from cassandra.protocol import ErrorMessage

from helpers.common import cluster, expect, keyspace, report_progress, say, soon

CLIENTS_OF_EACH_KIND = 2
# Errors that a killed node may cause. `ErrorMessage` includes errors that the driver does not know, such as
# CAS_WRITE_UNKNOWN.
UNANSWERED = (NoHostAvailable, OperationTimedOut, Timeout, Unavailable, ConnectionException, ErrorMessage)

c = cluster()
session = c.connect()
keyspace(session, "quorum", factor=3)
session.execute("CREATE TABLE rows (client int, id int, PRIMARY KEY (client, id))")
session.execute("CREATE TABLE numbers (id int PRIMARY KEY, n int, changes set<int>)")
session.execute("CREATE TABLE counters (id int PRIMARY KEY, n counter)")


def prepare(text, level=ConsistencyLevel.QUORUM):
    statement = session.prepare(text)
    statement.consistency_level = level
    return statement


insert_row = prepare("INSERT INTO rows (client, id) VALUES (?, ?)")
read_row = prepare("SELECT id FROM rows WHERE client = ? AND id = ?")
read_rows = prepare("SELECT id FROM rows WHERE client = ?")
read_number = prepare("SELECT n, changes FROM numbers WHERE id = 1", ConsistencyLevel.SERIAL)
increment = prepare("UPDATE numbers SET n = ?, changes = changes + ? WHERE id = 1 IF n = ?")
add = prepare("UPDATE counters SET n = n + 1 WHERE id = 1")
read_counter = prepare("SELECT n FROM counters WHERE id = 1")
# The default policy repeats a request whose connection has broken, which would count it twice.
add.retry_policy = FallthroughRetryPolicy()
session.execute("INSERT INTO numbers (id, n) VALUES (1, 0) IF NOT EXISTS")
over = threading.Event()


class Client(threading.Thread):
    """Changes something again and again. The method `change` returns the number of the acknowledged change."""

    def __init__(self, number):
        super().__init__(daemon=True)
        self.number = number
        self.numbers = itertools.count(number * 1_000_000)
        self.acknowledged = []
        self.unknown = 0
        self.failure = None

    def run(self):
        while not over.wait(0.01) and not self.failure:
            try:
                self.acknowledged.append(self.change())
            except UNANSWERED:
                self.unknown += 1
            except Exception as error:  # Any other error must fail the test.
                self.failure = error


class Writer(Client):
    def change(self):
        id = next(self.numbers)
        session.execute(insert_row, (self.number, id))
        found = session.execute(read_row, (self.number, id)).one()
        expect(found and found.id, id, "the row that was just written")
        return id


class Incrementer(Client):
    def change(self):
        known = session.execute(read_number).one().n
        while True:
            # Each attempt has a number of its own. If the driver repeats an attempt that was applied, the condition no
            # longer holds.
            attempt = next(self.numbers)
            answer = session.execute(increment, (known + 1, {attempt}, known)).one()
            if answer.applied:
                return attempt
            known = answer.n


class Adder(Client):
    def change(self):
        session.execute(add)
        return next(self.numbers)


def answered(statement, values=None):
    """Returns all rows that a statement finds. Repeats the statement until it is answered."""
    rows = []

    def is_answered():
        try:
            rows[:] = session.execute(statement, values)
            return True
        except UNANSWERED:
            return False

    soon("an answer", is_answered)
    return rows


def wait_for_all():
    """Waits until every client has got a further answer."""
    before = [len(client.acknowledged) for client in clients]

    def have_continued():
        for client in clients:
            if client.failure:
                raise client.failure
        return all(len(client.acknowledged) > count for client, count in zip(clients, before))

    soon("every client has got an answer", have_continued)


clients = [kind(number) for number, kind in enumerate([Writer, Incrementer, Adder] * CLIENTS_OF_EACH_KIND)]
for client in clients:
    client.start()
report_progress(wait_for_all)
over.set()
for client in clients:
    client.join(60)
    if client.failure:
        raise client.failure


def of(kind):
    return [client for client in clients if isinstance(client, kind)]


for client in of(Writer):
    lost = set(client.acknowledged) - {row.id for row in answered(read_rows, (client.number,))}
    expect(lost, set(), "acknowledged rows that are lost")
[number] = answered(read_number)
expect(number.n, len(number.changes), "the number, and how many increments were applied")
lost = {attempt for client in of(Incrementer) for attempt in client.acknowledged} - set(number.changes)
expect(lost, set(), "acknowledged increments that are lost")
least = sum(len(client.acknowledged) for client in of(Adder))
most = least + sum(client.unknown for client in of(Adder))
[counter] = answered(read_counter)
assert least <= counter.n <= most, f"the counter is {counter.n}, but must be from {least} to {most}"
say("rows", sum(len(client.acknowledged) for client in of(Writer)), "increments", number.n, "counter", counter.n)
c.shutdown()
