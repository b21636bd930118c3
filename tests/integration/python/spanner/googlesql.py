"""Compares the answers to the scripts `googlesql/NAME.sql` with those of Google's emulator, in `googlesql/NAME.tsv`.

A script runs in a new database. It has one statement in each line, and headings that begin with `-- `.
`helpers/spanner_statements.py` describes parameters. `SHOW DDL` returns the schema. `spanner/googlesql/differences.tsv`
lists the accepted differences: the statement, the answer of Holdfast, and the reason.

The emulator lacks what `newer.sql` uses. So its answers are recorded from Holdfast, and checked by hand against
Google's reference."""

import argparse
import os
import pathlib
import sys

from helpers.checks import say
from helpers.spanner_statements import Database, report

FOLDER = pathlib.Path(__file__).with_name("googlesql")


def lines_of(name):
    return [line for line in (FOLDER / name).read_text("utf-8").split("\n") if line and not line.startswith("-- ")]


def run(name):
    """Yields each statement of a script with its answer and the message of its error."""
    with Database(os.environ["SPANNER_EMULATOR_HOST"]) as database:
        for statement in lines_of(f"{name}.sql"):
            yield statement, *database.answer(statement)


def record(name):
    (FOLDER / f"{name}.tsv").write_text("".join(f"{statement}\t{got}\n" for statement, got, _ in run(name)), "utf-8")


def compare(name):
    """Prints the differences that are not accepted, and returns their number."""
    recorded = [line.rsplit("\t", 1) for line in lines_of(f"{name}.tsv")]
    if [statement for statement, _ in recorded] != lines_of(f"{name}.sql"):
        print(f"{name}: the script has changed; record it again")
        return 1
    accepted, wrong = [line.split("\t")[:2] for line in lines_of("differences.tsv")], 0
    for (statement, got, message), (_, wanted) in zip(run(name), recorded, strict=True):
        if got != wanted and [statement, got] not in accepted:
            report(statement, wanted, got, message)
            wrong += 1
    print(f"{name}: {wrong} of {len(recorded)} answers differ", file=sys.stderr)
    return wrong


parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--record", action="store_true", help="write the answers of the server at SPANNER_EMULATOR_HOST")
parser.add_argument("names", nargs="*", default=sorted(path.stem for path in FOLDER.glob("*.sql")))
arguments = parser.parse_args()
if arguments.record:
    for name in arguments.names:
        record(name)
elif sum(map(compare, arguments.names)):
    sys.exit(1)
say("done")
