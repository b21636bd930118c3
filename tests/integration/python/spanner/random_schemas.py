"""Sends random schema changes to two servers, and reports those that only one of them accepts.

Holdfast must refuse what Spanner refuses. Otherwise a test would pass here and fail in production. A program ends at
its first difference, because the schemas then differ."""

import argparse
import collections
import os
import random
import re
import sys
from random import choice

from helpers.spanner_statements import Database

TABLES, COLUMNS = ["T", "U", "V"], ["a", "b", "c", "d"]
TYPES = ["INT64"] * 6 + ["STRING(10)", "STRING(MAX)", "BYTES(10)", "BOOL", "FLOAT64", "FLOAT32", "NUMERIC", "DATE"]
TYPES += ["TIMESTAMP", "TIMESTAMP", "JSON", "ARRAY<INT64>", "ARRAY<STRING(5)>", "STRING(5)"]
# Errors for which the emulator differs from Spanner's documentation, or refuses a statement that changes nothing.
KNOWN = "NOT NULL must be STORED|cannot become NOT NULL|policy to table .* referenced by|ZETASQL_RET_CHECK"
KNOWN += "|(DROP DEFAULT|= null.) .*(Requested change|Cannot alter parent key|is a generated column)"
KNOWN += "|Type not found: FLOAT|NULL AS STRING|Expected type (PG.NUMERIC|FLOAT(64)?); found|Cannot change key column"
# Replacements that turn a statement of GoogleSQL into one of the dialect of PostgreSQL, in this order.
TO_POSTGRESQL = {
    r"TIMESTAMP((?: NOT NULL)?) OPTIONS \(allow_commit_timestamp = true\)": r"spanner.commit_timestamp\1",
    r"ARRAY<(\w+(\(\d+\))?)>": r"\1[]",
    r"STRING\(MAX\)": "text",
    r"BYTES\(10\)": "bytea",
    "STRING": "varchar",
    "INT64": "bigint",
    "FLOAT64": "float8",
    "FLOAT32": "float4",
    "JSON": "jsonb",
    r"CURRENT_TIMESTAMP\(\)": "now()",
    r"\bTIMESTAMP": "timestamptz",
    "GENERATE_UUID": "spanner.generate_uuid",
    r" AS (\((?:[^()]|\([^()]*\))*\))( STORED)?": r" GENERATED ALWAYS AS \1 STORED",
    r"\) PRIMARY KEY \((.*?)( DESC)?\)": r", PRIMARY KEY (\1))",
    r", INTERLEAVE": " INTERLEAVE",
    r",? ROW DELETION POLICY \(OLDER_THAN\((\w+).*": r" TTL INTERVAL '1 day' ON \1",
    "STORING": "INCLUDE",
    r"NULL_FILTERED (.*\((\w).*)": r"\1 WHERE \2 IS NOT NULL",
    r"ALTER COLUMN (\w) (?!SET|DROP)(\S+).*": r"ALTER COLUMN \1 TYPE \2",
}


def maybe(chance, text):
    return text if random.random() < chance else ""


def some(names, suffixes=("",)):
    return ", ".join(name + choice(suffixes) for name in random.sample(names, choice([1, 1, 1, 2])))


def value():
    plain = ["1", "NULL", "'x'", "CURRENT_TIMESTAMP()", "GENERATE_UUID()", "(SELECT 1)", "COUNT(*)"]
    return choice([choice(plain), choice(COLUMNS), f"{choice(COLUMNS)} + 1", "k", "k + 1"])


def column(name):
    source = choice([f" DEFAULT ({value()})", f" AS ({value()}) STORED", f" AS ({value()})"])
    kind = choice(TYPES)
    option = maybe(0.5 if kind == "TIMESTAMP" else 0.01, " OPTIONS (allow_commit_timestamp = true)")
    return f"{name} {kind}{maybe(0.3, ' NOT NULL')}{maybe(0.15, source)}{option}"


def constraint():
    columns = COLUMNS + ["k"] * 2
    key = f"FOREIGN KEY ({choice(columns)}) REFERENCES {choice(TABLES)} ({choice(columns)})"
    check = f"CHECK ({value()} IS NOT NULL)"
    name = maybe(0.6, f"CONSTRAINT {choice(['C', 'D', 'I', 'U'])} ")
    return name + choice([key + maybe(0.3, " ON DELETE CASCADE"), check])


def policy():
    return f"ROW DELETION POLICY (OLDER_THAN({choice(COLUMNS)}, INTERVAL 1 DAY))"


def create_table(name):
    parts = [f"k INT64{maybe(0.3, ' NOT NULL')}", *map(column, COLUMNS[: choice([2, 3, 3])])]
    key = choice(["k", "k", "k", "k DESC", "k, a", "k, a", "a", ""])
    parent = f", INTERLEAVE IN PARENT {choice(TABLES)}{maybe(0.5, ' ON DELETE CASCADE')}"
    body = ", ".join(parts) + maybe(0.15, f", {constraint()}")
    return f"CREATE TABLE {name} ({body}) PRIMARY KEY ({key}){maybe(0.2, parent)}{maybe(0.05, ', ' + policy())}"


def statement():
    table, name, index = choice(TABLES), choice(COLUMNS + ["k"]), choice(["I", "J", "C"])
    kind = maybe(0.3, "UNIQUE ") + maybe(0.2, "NULL_FILTERED ")
    tail = maybe(0.3, f" STORING ({some(COLUMNS)})") + maybe(0.15, f", INTERLEAVE IN {choice(TABLES)}")
    allowed = choice(["true", "null"])
    actions = [
        f"ADD COLUMN {column(choice(['c', 'd', 'd']))}",
        f"ADD {constraint()}",
        f"ADD {policy()}",
        f"DROP COLUMN {name}",
        f"DROP CONSTRAINT {choice('CD')}",
        f"ALTER COLUMN {name} {choice(TYPES)}{maybe(0.4, ' NOT NULL')}",
        f"ALTER COLUMN {name} SET DEFAULT ({value()})",
        f"ALTER COLUMN {name} DROP DEFAULT",
        f"ALTER COLUMN {name} SET OPTIONS (allow_commit_timestamp = {allowed})",
        f"SET ON DELETE {choice(['CASCADE', 'NO ACTION'])}",
    ]
    others = [
        create_table(table),
        f"CREATE {kind}INDEX {index} ON {table} ({some(COLUMNS + ['k'], ['', ' DESC'])}){tail}",
        f"CREATE VIEW W SQL SECURITY INVOKER AS SELECT {table}.{name} FROM {table}",
        f"ALTER INDEX {index} {choice(['ADD', 'DROP'])} STORED COLUMN {name}",
        choice([f"DROP TABLE {table}", f"DROP INDEX {index}", "DROP VIEW W"]),
    ]
    return choice([f"ALTER TABLE {table} {choice(actions)}", choice(others)])


def in_dialect(text):
    for pattern, replacement in TO_POSTGRESQL.items() if arguments.postgresql else []:
        text = re.sub(pattern, replacement, text)
    return text


def compare(tested, other, counts):
    """Runs one program. Returns the accepted statements and the first difference, if there is one."""
    accepted = []
    for text in map(in_dialect, [*map(create_table, TABLES * 2), *(statement() for _ in range(40))]):
        (got, message), (wanted, other_message) = tested.answer(text), other.answer(text)
        if (got == "OK") != (wanted == "OK"):
            if re.search(KNOWN, f"{text} {message} {other_message}"):
                counts["known differences"] += 1
                return None
            counts["only accepted here" if got == "OK" else "only refused here"] += 1
            return accepted, text, f"refused {'there' if got == 'OK' else 'here'}: {message or other_message}"
        counts["accepted by both" if got == "OK" else "refused by both"] += 1
        accepted += [text] if got == "OK" else []
    return None


parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--beside", required=True, metavar="HOST:PORT", help="the server whose answers count as wanted")
parser.add_argument("--seed", type=int, default=random.randrange(10**6))
parser.add_argument("--count", type=int, default=100, help="number of programs")
parser.add_argument("--postgresql", action="store_true", help="uses the dialect of PostgreSQL instead of GoogleSQL")
arguments = parser.parse_args()
dialect = "POSTGRESQL" if arguments.postgresql else "GOOGLE_STANDARD_SQL"
random.seed(arguments.seed)
counts, causes = collections.Counter(), set()
for _ in range(arguments.count):
    with Database(os.environ["SPANNER_EMULATOR_HOST"], dialect) as tested, Database(arguments.beside, dialect) as other:
        difference = compare(tested, other, counts)
    if difference and (cause := re.sub(r"\b[A-Z]?[a-zA-Z]\b|`\w+`|\d", "", difference[2])[:90]) not in causes:
        causes.add(cause)
        print(*difference[0], difference[1], f"  {difference[2][:300]}\n", sep="\n", flush=True)
print(f"seed {arguments.seed}: {dict(counts)}")
sys.exit(counts["only accepted here"] > 0)
