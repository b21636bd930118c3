"""Runs random queries of GoogleSQL over random tables on two servers, and prints the answers that differ.

A server may skip an expression whose value it does not need. If only one of the two reports OUT_OF_RANGE, the query is
therefore printed, but the program does not fail because of it."""

import argparse
import collections
import itertools
import os
import random
import re
import sys

from helpers.spanner_statements import Database, is_ordered, report

VALUES = {
    "INT64": ["0", "1", "2", "3", "(-1)", "7"],
    "FLOAT64": [
        "0.0",
        "1.0",
        "(-1.5)",
        "2.25",
        "CAST('nan' AS FLOAT64)",
        "CAST('inf' AS FLOAT64)",
        "CAST('-inf' AS FLOAT64)",
    ],
    "NUMERIC": ["NUMERIC '0'", "NUMERIC '1'", "NUMERIC '-2.5'", "NUMERIC '0.000000001'"],
    "STRING": ["''", "'a'", "'A'", "'ab'", "'a%'", "'_'", "'é'", "'12'"],
    "BYTES": ["b''", "b'a'", "b'ab'", r"b'\x00'", r"b'\xff'"],
    "BOOL": ["TRUE", "FALSE"],
    "DATE": ["DATE '2020-02-29'", "DATE '1969-12-31'", "DATE '2021-01-01'"],
    "TIMESTAMP": ["TIMESTAMP '2020-02-29 01:02:03Z'", "TIMESTAMP '1969-12-31 23:59:59.5Z'"],
    "ARRAY<INT64>": ["ARRAY<INT64>[]", "[1]", "[2, NULL, 2]", "[3, 1, 0]"],
}
EXTREMES = {
    "INT64": ["9223372036854775807", "(-9223372036854775808)", "9007199254740993"],
    "FLOAT64": ["1e308", "5e-324"],
    "NUMERIC": ["NUMERIC '99999999999999999999999999999.999999999'"],
    "DATE": ["DATE '0001-01-01'", "DATE '9999-12-31'"],
    "TIMESTAMP": ["TIMESTAMP '0001-01-01 00:00:00Z'", "TIMESTAMP '9999-12-31 23:59:59.999999Z'"],
}
ARRAY = "ARRAY<INT64>"
SCALARS = [kind for kind in VALUES if kind != ARRAY]
COLUMNS = dict(zip("ifnsybdta", VALUES))
LETTERS = {letter.upper(): kind for letter, kind in COLUMNS.items()}
# A letter after `$` stands for an expression of that column's type. All `$X` of a form have one random scalar type.
FORMS = {
    "INT64": [
        "($I + $I)",
        "($I - $I)",
        "($I * $I)",
        "(- $I)",
        "($I & $I)",
        "($I ^ $I)",
        "SAFE.DIV($I, $I)",
        "SAFE.MOD($I, $I)",
        "LENGTH($S)",
        "ARRAY_LENGTH($A)",
        "($A)[SAFE_OFFSET($I)]",
        "SAFE_CAST($F AS INT64)",
        "SAFE_CAST($S AS INT64)",
        "CAST($B AS INT64)",
    ],
    "FLOAT64": [
        "($F + $F)",
        "($F - $I)",
        "($F * $F)",
        "SAFE_DIVIDE($I, $I)",
        "($F / 2)",
        "IEEE_DIVIDE($F, 4)",
        "CAST($N AS FLOAT64)",
        "ABS($F)",
    ],
    "NUMERIC": ["($N + $N)", "($N - $I)", "($N * $N)", "SAFE_DIVIDE($N, $N)", "CAST($I AS NUMERIC)"],
    "STRING": [
        "($S || $S)",
        "UPPER($S)",
        "SUBSTR($S, $I)",
        "CAST($I AS STRING)",
        "CAST($N AS STRING)",
        "CAST($D AS STRING)",
    ],
    "BYTES": ["($Y || $Y)", "CAST($S AS BYTES)"],
    "BOOL": [
        "($X = $X)",
        "($X != $X)",
        "($X < $X)",
        "($X >= $X)",
        "($I <= $F)",
        "($N > $I)",
        "($X BETWEEN $X AND $X)",
        "($X IN ($X, $X))",
        "($X NOT IN ($X, $X))",
        "($X IS NULL)",
        "($B AND $B)",
        "($B OR $B)",
        "(NOT $B)",
        "($B IS NOT TRUE)",
        "($S LIKE $S)",
        "($I IN UNNEST($A))",
        "($I NOT IN UNNEST($A))",
        "(($I, $S) = ($I, $S))",
    ],
    "DATE": ["SAFE.DATE_ADD($D, INTERVAL 1 MONTH)", "DATE($T, 'UTC')"],
    "TIMESTAMP": ["TIMESTAMP($D, 'UTC')"],
    ARRAY: ["[$I, $I]", "($A || $A)", "ARRAY_REVERSE($A)"],
}
# In these forms, `$R` has the type of the result.
ANY_FORMS = [
    "IF($B, $R, $R)",
    "COALESCE($R, $R)",
    "CASE WHEN $B THEN $R END",
    "CASE $X WHEN $X THEN $R ELSE $R END",
    "STRUCT($X AS u, $R AS v).v",
]
SCALAR_FORMS = ["NULLIF($R, $R)", "GREATEST($R, $R)", "LEAST($R, $R)"]
# The sum of FLOAT64 values is missing, because it depends on the order of the rows.
AGGREGATES = {
    "INT64": [
        "COUNT(*)",
        "COUNT($X)",
        "COUNT(DISTINCT $X)",
        "COUNTIF($B)",
        "SUM($I)",
        "SUM(DISTINCT $I)",
        "BIT_OR($I)",
    ],
    "NUMERIC": ["SUM($N)", "AVG($N)"],
    "BOOL": ["LOGICAL_AND($B)", "LOGICAL_OR($B)"],
}
TABLES = ["T", "U", "V"]
choice, aliases = random.choice, (f"r{number}" for number in itertools.count())


def chance(share):
    return random.random() < share


def literal(kind):
    if chance(0.15):
        return f"CAST(NULL AS {kind})"
    return choice(EXTREMES[kind] if kind in EXTREMES and chance(0.06) else VALUES[kind])


def fill(form, kind, scope, depth):
    kinds = {**LETTERS, "X": choice(SCALARS), "R": kind}
    return re.sub(r"\$(\w)", lambda found: expression(kinds[found[1]], scope, depth), form)


def expression(kind, scope, depth):
    """Returns an expression of a type. The scope lists the visible columns with their types."""
    if depth <= 0 or chance(0.25):
        columns = [name for name, other in scope if other == kind]
        return choice(columns) if columns and chance(0.75) else literal(kind)
    if chance(0.12):
        return subquery(kind, scope, depth - 1)
    return fill(
        choice(FORMS[kind] if chance(0.7) else ANY_FORMS + SCALAR_FORMS * (kind != ARRAY)), kind, scope, depth - 1
    )


def aggregate(kind, scope, depth):
    return fill(choice(AGGREGATES.get(kind, []) + ["MIN($R)", "MAX($R)"]), kind, scope, depth)


def subquery(kind, outer, depth):
    text, scope = source(outer, depth)
    text += f" WHERE {expression('BOOL', scope + outer, depth + 1)}"
    if kind == ARRAY:
        return f"ARRAY(SELECT {expression('INT64', scope, depth)} FROM {text} ORDER BY 1)"
    if kind == "BOOL":
        other = choice(SCALARS)
        member = f"({expression(other, outer, depth)} {choice(['IN', 'NOT IN'])} (SELECT {expression(other, scope, depth)} FROM {text}))"
        return choice([member, f"EXISTS(SELECT 1 FROM {text})"])
    return f"(SELECT {aggregate(kind, scope, depth)} FROM {text})"


def source(outer, depth):
    """Returns an item of FROM, and its columns. It may unnest an array of the scope `outer`."""
    alias = next(aliases)
    if outer and chance(0.25):
        return f"UNNEST({expression(ARRAY, outer, 0)}) {alias} WITH OFFSET {alias}n", [
            (alias, "INT64"),
            (f"{alias}n", "INT64"),
        ]
    if depth > 0 and chance(0.2):
        kinds = ["INT64", *random.choices(SCALARS, k=2)]
        return f"({query(kinds, depth - 1)}) {alias}", [(f"{alias}.c{place}", kind) for place, kind in enumerate(kinds)]
    return f"{choice(TABLES)} {alias}", [(f"{alias}.{name}", kind) for name, kind in [("k", "INT64"), *COLUMNS.items()]]


def select(kinds, depth):
    text, scope = source([], depth)
    for _ in range(choice([0, 0, 1, 1, 2]) if depth else 0):
        right, columns = source(scope, depth - 1)
        join = choice(["CROSS", "INNER", "LEFT"] + ["RIGHT", "FULL"] * (not right.startswith("UNNEST")))
        kind = choice([kind for _, kind in columns if kind != ARRAY])
        condition = f"{expression(kind, scope, 0)} = {expression(kind, columns, 0)}"
        scope = scope + columns
        if join != "FULL" and chance(0.4):
            condition += f" {choice(['AND', 'OR'])} {expression('BOOL', scope, 1)}"
        text += f" {join} JOIN {right}" + f" ON {condition}" * (join != "CROSS")
    if chance(0.5):
        text += f" WHERE {expression('BOOL', scope, depth)}"
    if ARRAY not in kinds and chance(0.35):
        keys = random.randrange(len(kinds))
        items = [(expression if place < keys else aggregate)(kind, scope, depth) for place, kind in enumerate(kinds)]
        text += f" GROUP BY {', '.join(str(place + 1) for place in range(keys))}" * (keys > 0)
        text += f" HAVING {aggregate('INT64', scope, 0)} > 1" * chance(0.3)
    else:
        items = [expression(kind, scope, depth) for kind in kinds]
    distinct = "DISTINCT " * (ARRAY not in kinds and chance(0.15))
    return f"SELECT {distinct}{', '.join(f'{item} AS c{place}' for place, item in enumerate(items))} FROM {text}"


def query(kinds, depth):
    text = select(kinds, depth)
    if ARRAY not in kinds and chance(0.2):
        text += f" {choice(['UNION', 'INTERSECT', 'EXCEPT'])} {choice(['ALL', 'DISTINCT'])} {select(kinds, depth)}"
    if ARRAY not in kinds and chance(0.3):
        text += " ORDER BY " + ", ".join(
            f"c{place}{choice(['', ' DESC'])}" for place in random.sample(range(len(kinds)), len(kinds))
        )
        text += f" LIMIT {random.randrange(6)} OFFSET {random.randrange(2)}" * chance(0.5)
    return text


def setup():
    """Yields the statements that create and fill the tables."""
    columns = ", ".join(f"{name} {kind}{'(MAX)' * (kind in ('STRING', 'BYTES'))}" for name, kind in COLUMNS.items())
    for table in TABLES:
        yield f"CREATE TABLE {table} (k INT64, {columns}) PRIMARY KEY (k{choice(['', ' DESC'])})"
        yield f"CREATE INDEX {table}_index ON {table} ({', '.join(name + choice(['', ' DESC']) for name in random.sample('ifsybdt', 2))})"
        for key in random.sample(["NULL", *range(-1, 7)], random.randint(2, 6)):
            yield f"INSERT {table} (k, {', '.join(COLUMNS)}) VALUES ({key}, {', '.join(map(literal, COLUMNS.values()))})"


def answer(database, text):
    """Returns an answer with 0.0 in place of -0.0, because a group or a minimum may keep either of them."""
    got, message = database.answer(text)
    got = re.sub(r"(?<=[\[,])-0\.0(?=[\],])", "0.0", got)
    head, *rows = got.split(" [")
    return got if is_ordered(text) else " [".join([head, *sorted(rows)]), message


parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--beside", required=True, metavar="HOST:PORT", help="the server whose answers count as wanted")
parser.add_argument("--seed", type=int, default=random.randrange(10**6))
parser.add_argument("--count", type=int, default=500)
arguments = parser.parse_args()
random.seed(arguments.seed)
statements, counts = list(setup()), collections.Counter()
with Database(os.environ["SPANNER_EMULATOR_HOST"]) as tested, Database(arguments.beside) as other:
    for statement, database in itertools.product(statements, (tested, other)):
        got, message = database.answer(statement)
        assert got in ("OK", "count 1"), f"{database.address}: {statement}: {got} {message}"
    for _ in range(arguments.count):
        text = query(random.choices(list(VALUES), k=random.randint(1, 3)), choice([1, 1, 2, 2, 3]))
        (got, message), (wanted, other_message) = answer(tested, text), answer(other, text)
        if got == wanted:
            counts["equal" if got.startswith("(") else f"both {got}"] += 1
        else:
            counts["one OUT_OF_RANGE" if "OUT_OF_RANGE" in (got, wanted) and "(" in got + wanted else "different"] += 1
            report(text, wanted, got, message or other_message)
if counts["different"] or counts["one OUT_OF_RANGE"]:
    print("The tables:", *statements, sep="\n")
print(f"seed {arguments.seed}: {dict(counts)}")
sys.exit(counts["different"] > 0)
