"""Runs PostgreSQL's regression scripts statement by statement on Holdfast and on PostgreSQL 15, and compares the
results.

A statement that fails on Holdfast is undone on PostgreSQL, so both keep the same data. An earlier run on PostgreSQL
alone shows which later statements fail only because of that. The exit code is 1 if a result differs without a recorded
reason."""

import argparse
import collections
import contextlib
import re
import sys
from pathlib import Path
from typing import NamedTuple

from psycopg import pq

from helpers.postgresql_servers import server_folder, started_holdfast, started_postgresql
from helpers.psql_scripts import statements

RECORDS = Path(__file__).resolve().parents[3] / "applications/sql-regression"
SETTINGS = "-c TimeZone=America/Los_Angeles -c statement_timeout=20s"
OUTCOMES = ["same", "refused", "follows", "explained", "different"]
NOT_SUPPORTED = "0A000"
NOT_IN_TRANSACTION = ("25001", "2D000")
# The types of extensions and users, and `record`, count as one type. Their OIDs differ between the servers.
FIRST_USER_OID = 16_000
RECORD_OID = 2249


class Result(NamedTuple):
    """Holds the answer to a statement: its error, or its command tag, columns and rows."""

    code: str = ""
    message: str = ""
    tag: bytes = b""
    columns: tuple = ()
    rows: tuple = ()

    def __str__(self):
        if self.code:
            return f"{self.code} {self.message}"
        return f"{self.tag.decode()} {self.columns} {self.rows}"


class Connection:
    """Sends statements with the simple protocol, as psql does."""

    def __init__(self, dsn, database):
        address = {option.keyword: option.val for option in pq.Conninfo.parse(dsn.encode()) if option.val}
        address |= {b"dbname": database.encode(), b"options": SETTINGS.encode()}
        self.address = b" ".join(b"%s='%s'" % pair for pair in address.items())
        self.reconnect()

    def reconnect(self):
        self.server = pq.PGconn.connect(self.address)
        self.server.notice_handler = lambda _: None
        if self.server.status != pq.ConnStatus.OK:
            sys.exit(self.server.error_message.decode())

    def run(self, text, data=b""):
        self.server.send_query(text.encode(errors="surrogateescape"))
        result, copied = Result(), []
        while answer := self.server.get_result():
            if answer.status == pq.ExecStatus.COPY_IN:
                self.server.put_copy_data(data)
                self.server.put_copy_end()
            elif answer.status == pq.ExecStatus.COPY_OUT:
                with contextlib.suppress(Exception):
                    while (line := self.server.get_copy_data(0))[0] > 0:
                        copied.append((bytes(line[1]),))
            elif not result.code:
                result = read_result(answer, copied)
        if self.server.status != pq.ConnStatus.OK:
            self.reconnect()
        return result

    def run_and_undo(self, text, data):
        """Runs a statement, and leaves the session as an error would."""
        if self.server.transaction_status != pq.TransactionStatus.IDLE:
            is_end = re.match(r"(?i)commit|end\b", text)
            result = self.run("SET CONSTRAINTS ALL IMMEDIATE" if is_end else text, data)
            self.run("ROLLBACK" if is_end else "fail")
            return result
        self.run("BEGIN")
        result = self.run(text, data)
        if not result.code:
            result = next((late for late in [self.run("SET CONSTRAINTS ALL IMMEDIATE")] if late.code), result)
        self.run("ROLLBACK")
        return result


def read_result(answer, copied):
    if answer.status == pq.ExecStatus.FATAL_ERROR:
        code, message = map(answer.error_field, (pq.DiagnosticField.SQLSTATE, pq.DiagnosticField.MESSAGE_PRIMARY))
        return Result((code or b"08006").decode(), (message or b"").decode(errors="replace"))
    places = range(answer.nfields)
    types = (oid if oid < FIRST_USER_OID else RECORD_OID for oid in map(answer.ftype, places))
    columns = tuple(zip(map(answer.fname, places), types))
    rows = [tuple(answer.get_value(row, place) for place in places) for row in range(answer.ntuples)]
    return Result(tag=answer.command_status or b"", columns=columns, rows=tuple(rows or copied))


def is_same(text, ours, theirs):
    """Compares two results. Plans are not compared, and the order of rows counts only if the statement ends with
    one."""
    if ours.code or theirs.code or re.match(r"(?i)explain\b", text):
        return ours.code == theirs.code
    arrange = list if re.search(r"(?is)order\s+by[^)]*$", text) else collections.Counter
    return (ours.tag, ours.columns, arrange(ours.rows)) == (theirs.tag, theirs.columns, arrange(theirs.rows))


def compare(statement, expected_code, holdfast, postgresql):
    """Runs a statement on both servers. Returns the outcome and both results."""
    ours = holdfast.run(statement.text, statement.data)
    theirs = (postgresql.run_and_undo if ours.code else postgresql.run)(statement.text, statement.data)
    if ours.code and theirs.code in NOT_IN_TRANSACTION:
        theirs = Result(expected_code)
    if ours.code and theirs.code and theirs.code != expected_code:
        return "follows", ours, theirs
    if is_same(statement.text, ours, theirs):
        return "same", ours, theirs
    return "refused" if ours.code == NOT_SUPPORTED else "different", ours, theirs


def script_statements(name):
    """Returns the statements of a script. The name of an extension's script begins with the extension's name."""
    extension, _, name = name.rpartition("/")
    folder = OPTIONS.source.resolve() / (f"contrib/{extension}" if extension else "src/test/regress")
    return list(statements(folder / f"sql/{name}.sql", {"abs_srcdir": str(folder)}))


def new_database(dsn):
    for statement in ("DROP DATABASE IF EXISTS regression", "CREATE DATABASE regression"):
        Connection(dsn, "postgres").run(statement)
    return Connection(dsn, "regression")


def expected_codes(dsn, scripts):
    """Returns the SQLSTATE of each statement on a PostgreSQL that runs all of them."""
    connection, codes = new_database(dsn), {}
    for name, script in scripts.items():
        connection.reconnect()
        codes[name] = [connection.run(text, data).code if text else connection.reconnect() for _, text, data in script]
    return codes


def read_reasons():
    """Returns the scripts and lines whose results may differ. A heading gives the reason, and the lines below it the
    places."""
    places = re.findall(r"(?m)^- ([\w/.-]+): ([\d ]+)$", (RECORDS / "differences.md").read_text())
    return {(name, int(line)) for name, lines in places for line in lines.split()}


def compare_scripts(scripts, codes, connections, log):
    """Returns how often each outcome occurs in each script, and writes all that is not the same to the log."""
    counts, reasons = {}, read_reasons()
    for name, script in scripts.items():
        counts[name] = collections.Counter()
        for statement, code in [(None, None), *zip(script, codes[name])]:
            if not (statement and statement.text):
                for connection in connections:
                    connection.reconnect()
                continue
            outcome, ours, theirs = compare(statement, code, *connections)
            if outcome == "different" and (name, statement.line) in reasons:
                outcome = "explained"
            counts[name][outcome] += 1
            if outcome != "same":
                fields = [outcome, f"{name}:{statement.line}", statement.text, str(ours), str(theirs)]
                print("\t".join(" ".join(field[:2000].split()) for field in fields), file=log)
        print(table_row(name, counts[name]), flush=True)
    return counts


def table_row(name, counts):
    return f"| {name} | " + " | ".join(str(counts[outcome]) for outcome in OUTCOMES) + " |"


def parse_options():
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("scripts", nargs="*", help="run only these scripts, after test_setup; by default those of scripts.txt")
    add(
        "--source",
        type=Path,
        required=True,
        metavar="FOLDER",
        help="read the scripts from these sources of PostgreSQL 15.18",
    )
    add("--binary", required=True, help="start this binary of Holdfast")
    add("--log", type=Path, required=True, metavar="FILE", help="write each result that is not the same to this file")
    add("--record", action="store_true", help="write the counts to counts.md")
    return parser.parse_intermixed_args()


def main():
    listed = re.sub(r"#.*", "", (RECORDS / "scripts.txt").read_text()).split()
    scripts = {
        name: script_statements(name) for name in (["test_setup", *OPTIONS.scripts] if OPTIONS.scripts else listed)
    }
    heading = "| script | " + " | ".join(OUTCOMES) + " |\n|---|" + "--:|" * len(OUTCOMES)
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(server_folder("sql-regression"))
        with started_postgresql(folder / "alone") as dsn:
            codes = expected_codes(dsn, scripts)
        our_dsn, _ = stack.enter_context(started_holdfast(OPTIONS.binary, folder / "holdfast"))
        connections = [new_database(our_dsn), new_database(stack.enter_context(started_postgresql(folder / "beside")))]
        print(heading)
        counts = compare_scripts(
            scripts, codes, connections, stack.enter_context(OPTIONS.log.open("w", errors="replace"))
        )
    total = sum(counts.values(), collections.Counter())
    print(table_row("all", total), f"The details are in {OPTIONS.log}.", sep="\n")
    if OPTIONS.record:
        rows = [table_row(name, counted) for name, counted in {"all": total, **counts}.items()]
        (RECORDS / "counts.md").write_text("\n".join([heading, *rows, ""]))
    return total["different"]


OPTIONS = parse_options()
sys.exit(1 if main() else 0)
