"""Moves money between accounts until you press Enter. Kill any one of three nodes meanwhile: the total never changes,
and no acknowledged transfer is lost. The accounts are in two ranges, so half of the transfers need two-phase commit.

    python examples/transfer.py                                              # one node
    python examples/transfer.py 127.0.0.1:5432 127.0.0.2:5432 127.0.0.3:5432 # the nodes of `holdfast demo`
"""

import random
import select
import sys
import time
import uuid

import psycopg

URL = f"postgresql://postgres@{','.join(sys.argv[1:] or ['127.0.0.1:5432'])}?connect_timeout=2"
connection = None


def run(work, *arguments):
    """Runs `work`. Repeats it after a conflict, and on another node after a failure."""
    global connection
    while True:
        try:
            if connection is None or connection.closed:
                connection = psycopg.connect(URL, autocommit=True)
                connection.isolation_level = psycopg.IsolationLevel.SERIALIZABLE
            return work(connection, *arguments)
        except psycopg.OperationalError as error:
            print("trying again:", str(error).splitlines()[0], file=sys.stderr)
            time.sleep(0.1)


def create_accounts(db):
    db.execute("CREATE TABLE IF NOT EXISTS accounts (id int PRIMARY KEY, balance bigint NOT NULL)")
    db.execute("CREATE TABLE IF NOT EXISTS transfers (id uuid PRIMARY KEY, source int, target int, amount int)")
    db.execute("INSERT INTO accounts SELECT id, 100 FROM generate_series(0, 9) AS id ON CONFLICT DO NOTHING")
    db.execute("ALTER TABLE accounts SPLIT AT VALUES (0), (5)")


def transfer(db, id, source, target, amount):
    # If a node dies during COMMIT, the transfer may have happened. Its id keeps it from happening twice.
    record = "INSERT INTO transfers VALUES (%s, %s, %s, %s) ON CONFLICT DO NOTHING"
    with db.transaction():
        if db.execute(record, [id, source, target, amount]).rowcount == 1:
            db.execute("UPDATE accounts SET balance = balance - %s WHERE id = %s", [amount, source])
            db.execute("UPDATE accounts SET balance = balance + %s WHERE id = %s", [amount, target])


def audit(db, acknowledged):
    with db.transaction():
        balances = dict(db.execute("SELECT id, balance FROM accounts").fetchall())
        transfers = db.execute("SELECT * FROM transfers").fetchall()
    total, stored = sum(balances.values()), set()
    for id, source, target, amount in transfers:
        stored.add(id)
        balances[source] += amount
        balances[target] -= amount
    assert set(balances.values()) == {100}, "the balances do not follow from the transfers"
    assert acknowledged <= stored, "an acknowledged transfer is lost"
    return total


run(create_accounts)
for number, start, end, _, leader, replicas in run(lambda db: db.execute("SHOW RANGES FROM TABLE accounts").fetchall()):
    print(f"range {number} from {start} to {end}: leader {leader}, replicas {replicas}")
acknowledged = set()
while True:
    for _ in range(20):
        id = uuid.uuid4()
        run(transfer, id, *random.sample(range(10), 2), random.randint(1, 50))
        acknowledged.add(id)
    print(f"total {run(audit, acknowledged)} after {len(acknowledged)} transfers")
    if select.select([sys.stdin], [], [], 0.1)[0]:
        break
