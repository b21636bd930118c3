"""Two withdrawals lock one account without changing it. The first loses its lock with the leader, and must not
commit."""

from helpers.checks import expect, say, wait_for_line
from helpers.postgresql_checks import connect, rejects, value

WITHDRAW = "BEGIN; SELECT FROM account FOR UPDATE; INSERT INTO ledger SELECT -80 FROM ledger HAVING sum(amount) >= 80"
first, second = connect(), connect()
first.execute(
    "CREATE TABLE account (id int PRIMARY KEY); INSERT INTO account VALUES (1); CREATE TABLE ledger AS SELECT 100 AS amount"
)
first.execute("ALTER TABLE account SPLIT AT VALUES (0)")
first.execute(WITHDRAW)
say("move")
wait_for_line("moved")
second.execute(WITHDRAW)
rejects(first, "COMMIT", "40001")
second.execute("COMMIT")
expect(value(first, "SELECT sum(amount) FROM ledger"), 20)
say("done")
