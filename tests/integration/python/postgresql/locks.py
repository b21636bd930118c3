"""Two sessions lock the same rows, and see each other's changes as their isolation level says."""

from concurrent.futures import ThreadPoolExecutor, wait

import psycopg

from helpers.checks import expect
from helpers.postgresql_checks import Wire, connect, fails, message, rejects, rows, run_checks, value

threads = ThreadPoolExecutor()


def blocked(db, query):
    """Starts a statement that must wait for a lock. Returns its future."""
    future = threads.submit(db.execute, query)
    expect(wait([future], timeout=0.3).done, set(), f"{query} does not wait")
    return future


def balances(db):
    return [balance for (balance,) in rows(db, "SELECT balance FROM accounts ORDER BY id")]


def check_an_update_waits_and_uses_the_newest_row(one, two):
    one.execute("BEGIN; UPDATE accounts SET balance = balance + 1 WHERE id IN (1, 2)")
    expect(balances(two), [10, 20, 30])
    update = blocked(two, "UPDATE accounts SET balance = balance * 2 WHERE balance <= 20")
    one.execute("COMMIT")
    expect(update.result().rowcount, 1)
    expect(balances(one), [22, 21, 30])


def check_for_update_nowait_and_skip_locked(one, two):
    take = "SELECT id FROM accounts ORDER BY id LIMIT 1 FOR UPDATE"
    one.execute("BEGIN")
    expect(value(one, take), 1)
    rejects(two, take + " NOWAIT", "55P03")
    expect(value(two, take + " SKIP LOCKED"), 2)
    locking = blocked(two, "SELECT balance FROM accounts WHERE id = 1 FOR UPDATE")
    one.execute("UPDATE accounts SET balance = 11 WHERE id = 1; COMMIT")
    expect(locking.result().fetchall(), [(11,)])


def check_shared_locks_exclude_only_writers(one, two):
    one.execute("BEGIN; SAVEPOINT before; SELECT * FROM accounts FOR SHARE")
    two.execute("SELECT * FROM accounts FOR SHARE NOWAIT")
    delete = blocked(two, "DELETE FROM accounts WHERE id = 3")
    one.execute("ROLLBACK TO before")
    expect(delete.result().rowcount, 1)


def check_a_wait_ends_by_a_timeout_or_a_cancellation(one, two):
    one.execute("BEGIN; DELETE FROM accounts WHERE id = 1")
    update = blocked(two, "UPDATE accounts SET balance = 0")
    two.cancel_safe()
    fails(update.result, "57014")
    two.execute("SET lock_timeout = '100ms'")
    rejects(two, "UPDATE accounts SET balance = 0", "55P03")
    one.execute("ROLLBACK")
    expect(balances(two), [10, 20, 30])


def check_a_deadlock_aborts_one_transaction(one, two):
    one.execute("BEGIN; UPDATE accounts SET balance = 1 WHERE id = 1")
    two.execute("BEGIN; UPDATE accounts SET balance = 2 WHERE id = 2")
    updates = [
        blocked(one, "UPDATE accounts SET balance = 1 WHERE id = 2"),
        threads.submit(two.execute, "UPDATE accounts SET balance = 2 WHERE id = 1"),
    ]
    codes = [update.exception() and update.exception().sqlstate for update in updates]
    assert codes in ([None, "40P01"], ["40P01", None]), codes
    for db in (one, two):
        db.execute("COMMIT")
    expect(balances(one), [codes.index(None) + 1] * 2 + [30])


def check_the_second_insert_of_a_key_waits_for_the_first(one, two):
    one.execute("BEGIN; INSERT INTO accounts VALUES (4, 1)")
    insert = blocked(two, "INSERT INTO accounts VALUES (4, 2)")
    one.execute("COMMIT")
    fails(insert.result, "23505")


def check_a_client_that_disconnects_while_it_waits_frees_its_locks(one, two):
    one.execute("BEGIN; UPDATE accounts SET balance = 0 WHERE id = 1")
    leaving = Wire()
    # PostgreSQL notices the end of a connection during a statement only with this setting.
    leaving.ask(message("Q", "SET client_connection_check_interval = 100"))
    expect(leaving.ask(message("Q", "BEGIN; UPDATE accounts SET balance = 0 WHERE id = 2")), "C C Z")
    leaving.send(message("Q", "UPDATE accounts SET balance = 0 WHERE id = 1"))
    update = blocked(two, "UPDATE accounts SET balance = balance + 1 WHERE id = 2")
    leaving.close()
    update.result(timeout=20)
    one.close()
    two.execute("UPDATE accounts SET balance = balance + 1 WHERE id = 1")
    expect(balances(two), [11, 21, 30])


def check_read_committed_is_the_default(one, two):
    one.execute("BEGIN")
    expect(value(one, "SHOW transaction_isolation"), "read committed")
    expect(balances(one), [10, 20, 30])
    two.execute("UPDATE accounts SET balance = 0 WHERE id = 1")
    expect(balances(one), [0, 20, 30])


def check_repeatable_read_keeps_its_snapshot_and_loses_no_update(one, two):
    one.execute("BEGIN ISOLATION LEVEL REPEATABLE READ")
    expect(balances(one), [10, 20, 30])
    two.execute("UPDATE accounts SET balance = 0 WHERE id = 1; INSERT INTO accounts VALUES (4, 40)")
    expect(balances(one), [10, 20, 30])
    rejects(one, "UPDATE accounts SET balance = balance + 1 WHERE id = 1", "40001")


def commits_of_write_skew(one, two, level):
    """Lets both sessions read all rows and change different ones. Returns the number of commits that succeed."""
    for db in (one, two):
        db.execute(f"BEGIN ISOLATION LEVEL {level}; SELECT sum(balance) FROM accounts")
    commits = 0
    for id, db in enumerate((one, two), start=1):
        try:
            db.execute(f"UPDATE accounts SET balance = balance - 60 WHERE id = {id}; COMMIT")
            commits += 1
        except psycopg.errors.SerializationFailure:
            db.execute("ROLLBACK")
    return commits


def check_only_serializable_prevents_write_skew(one, two):
    expect(commits_of_write_skew(one, two, "REPEATABLE READ"), 2)
    expect(commits_of_write_skew(one, two, "SERIALIZABLE"), 1)


def run(check):
    one, two = connect(), connect()
    try:
        one.execute("CREATE TABLE IF NOT EXISTS accounts (id int PRIMARY KEY, balance int)")
        one.execute("DELETE FROM accounts; INSERT INTO accounts VALUES (1, 10), (2, 20), (3, 30)")
        check(one, two)
    finally:
        one.close()
        two.close()


run_checks(globals(), run)
