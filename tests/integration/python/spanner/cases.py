"""Compares rows, types and codes with the recorded answers of Google's emulator, in `spanner/emulator.tsv`.

With `--record`, it writes that file, and SPANNER_EMULATOR_HOST must be the emulator. A line may have a third and a
fourth field: the answer of Holdfast, and the reason for the difference. Recording keeps them."""

import pathlib
import sys
import uuid

from google.api_core.exceptions import GoogleAPICallError
from google.cloud.spanner_v1 import KeyRange, KeySet, TypeCode, param_types

from helpers.checks import say
from helpers.spanner_checks import ALL, NOW, mutate, new_database, read  # noqa: F401 - the cases use NOW

RECORDED = pathlib.Path(__file__).with_name("emulator.tsv")
database = new_database("cases", project=f"p{uuid.uuid4().hex}")


def define(text):
    database.update_ddl([text]).result()


def change(*mutations):
    mutate(database, *mutations)


def write(kind, table, columns, *rows):
    change((kind, table, columns.split(), rows))


def delete(table, *keys):
    change(("delete", table, KeySet(keys=keys)))


def select(text, *values):
    """Returns the types and the rows of a query. Each value is a pair with the name of its type."""
    params = {f"p{number}": value for number, (value, _) in enumerate(values, 1)}
    types = {f"p{number}": getattr(param_types, name) for number, (_, name) in enumerate(values, 1) if name}
    with database.snapshot() as snapshot:
        result = snapshot.execute_sql(text, params, types)
        rows = [[str(value) for value in row] for row in result]
        return [TypeCode(field.type_.code).name for field in result.fields], rows


def get(table, columns, *keys, ranges=(), **options):
    return read(
        database,
        table,
        columns.split(),
        KeySet(keys, [KeyRange(**ends) for ends in ranges]) if keys or ranges else ALL,
        **options,
    )


def run(*texts):
    """Runs statements in one transaction, and returns their counts, rows or errors."""

    def execute(transaction, text):
        result = transaction.execute_sql(text)
        return list(result) or result.stats and result.stats.row_count_exact

    def work(transaction):
        transaction.begin()
        return [answer(lambda: execute(transaction, text)) for text in texts]

    return database.run_in_transaction(work)


def answer(call):
    try:
        return repr(call())
    except GoogleAPICallError as error:
        return type(error).__name__


CASES = r"""
define("CREATE TABLE t (a int PRIMARY KEY, b varchar(5) NOT NULL DEFAULT 'x', c spanner.commit_timestamp, d numeric, e jsonb, h timestamptz, i bigint GENERATED ALWAYS AS (a + 1) STORED, CONSTRAINT small CHECK (a < 100))")
define("CREATE INDEX by_b ON t (b DESC, h) INCLUDE (d)")
define("CREATE TABLE child (a bigint, k bigint, PRIMARY KEY (a, k)) INTERLEAVE IN PARENT t ON DELETE CASCADE")
define("CREATE TABLE other (k bigint, a bigint, PRIMARY KEY (k, a)) INTERLEAVE IN PARENT t")
define('CREATE TABLE "Refers" (a bigint PRIMARY KEY, t bigint REFERENCES t (a))')
define("CREATE TABLE u (a bigint PRIMARY KEY, b bigint)")
define("CREATE UNIQUE INDEX u_by_b ON u (b)")
define("CREATE TABLE keyless (a bigint)")
define("CREATE TABLE t (a int PRIMARY KEY)")
define("CREATE INDEX nowhere ON missing (a)")
define("DROP TABLE t")
define("DROP TABLE missing")
define("CREATE TABLE lacking (k bigint PRIMARY KEY, v smallint)")
define("CREATE TABLE lacking (k bigint PRIMARY KEY, v numeric(5, 2))")
define("CREATE TABLE lacking (k bigint PRIMARY KEY, v timestamp)")
define("CREATE TABLE lacking (k bigint PRIMARY KEY, v json)")
define("CREATE TABLE lacking (k bigint PRIMARY KEY, v bigint UNIQUE)")
define("CREATE TABLE lacking (k bigint PRIMARY KEY, v bigint REFERENCES t)")
define("CREATE TABLE lacking (k bigint PRIMARY KEY, v bigint REFERENCES t (a) ON DELETE SET NULL)")
define("CREATE TABLE lacking (k bigint PRIMARY KEY, v bigint GENERATED ALWAYS AS IDENTITY)")
define("CREATE TABLE lacking (k bigint PRIMARY KEY, v timestamptz CHECK (v < now()))")
define("CREATE TABLE lacking (k bigint PRIMARY KEY, v text DEFAULT 1)")
define("CREATE TABLE lacking (k numeric PRIMARY KEY)")
define("CREATE UNLOGGED TABLE lacking (k bigint PRIMARY KEY)")
define("CREATE TABLE lacking AS SELECT 1 AS k")
define("CREATE INDEX ON u (b)")
define("CREATE INDEX lacking ON u (b) WHERE b > 1")
define("CREATE INDEX lacking ON u (b) INCLUDE (a)")
define("CREATE SEQUENCE lacking INCREMENT 2")
define("CREATE TYPE lacking AS ENUM ('a')")
define("ALTER TABLE u ADD COLUMN c bigint NOT NULL")
define("ALTER TABLE u ADD COLUMN c bigint, ADD COLUMN d bigint")
define("ALTER TABLE u ALTER COLUMN b TYPE text")
define("ALTER TABLE u RENAME COLUMN b TO c")
define("ALTER TABLE u DROP COLUMN b")
define("DROP TABLE u")
define("DROP TABLE u CASCADE")
define("TRUNCATE u")
define("CREATE TABL")
define("SELECT 1")
write("insert", "t", "a", [1])
write("insert", "t", "a", [1])
write("update", "t", "a", [2])
write("insert", "T", "A b", [2, None])
write("insert", "t", "a b", [2, "too long"])
write("insert", "t", "a", [200])
write("insert", "t", "a missing", [2, 1])
write("insert", "missing", "a", [2])
write("insert", "t", "b", ["a"])
write("insert", "t", "a", ["x"])
write("insert", "t", "a", [True])
write("insert", "t", "a", [None])
write("insert", "t", "a i", [2, 3])
write("insert", "t", "a a", [2, 3])
write("insert", "t", "a", [2, 3])
write("insert", "t", "a h", [2, NOW])
write("insert", "t", "a c", [2, "2100-01-01T00:00:00Z"])
write("insert", "t", "a b c", [2, "y", NOW])
write("insert", "t", "a h d e", [3, "2020-01-01T00:00:00.123456789Z", "1.50", '{"b":1,  "a":[null]}'])
write("insert", "child", "a k", [9, 1])
write("insert", "refers", "a t", [9, 9])
change(("insert", "Refers", ["a", "t"], [[4, 4]]), ("insert", "t", ["a"], [[4]]))
change(("insert", "child", ["a", "k"], [[5, 1]]), ("insert", "t", ["a"], [[5]]))
delete("t", [4])
change(("delete", "t", KeySet([[4]])), ("delete", "Refers", ALL))
write("insert", "child", "a k", [1, 1], [2, 1], [2, 2], [2, 3], [3, 1])
write("insert_or_update", "t", "a d", [2, "7"], [6, "8"])
write("insert", "t", "a b", [7, "abcde  "])
run("INSERT INTO t (a, b) VALUES (7, 'abcde  ')")
define("CREATE TABLE needs (a bigint PRIMARY KEY, b bigint NOT NULL, c bigint)")
write("insert", "needs", "a b", [1, 1])
write("insert_or_update", "needs", "a c", [1, 1])
write("update", "needs", "a c", [1, 1])
write("replace", "t", "a", [1])
get("t", "a b d i")
get("child", "a k")
write("insert", "u", "a b", [1, 1], [2, 1])
write("insert", "u", "a b", [1, 1], [2, 2], [3, None], [4, None])
write("update", "u", "a b", [1, 2], [2, 1])
delete("t", [1, 2])
delete("child", [2])
delete("t", [77])
get("t", "a", [3], [1], [3], [None], [50])
get("t", "a", ["x"])
get("t", "a", limit=2)
get("t", "a", limit=-1)
get("t", "missing")
get("t", "a b d", index="by_b")
get("t", "a", ranges=[{"start_closed": ["y"], "end_open": ["x"]}], index="by_b")
get("t", "a", ["x", None], index="by_b")
get("t", "e", index="by_b")
get("t", "a", index="missing")
get("child", "a k", [2])
get("child", "a k", [2, 2], ranges=[{"start_open": [2, 1], "end_closed": [2]}, {"start_closed": [2, 3], "end_open": [4]}])
get("child", "a k", ranges=[{"start_open": [2], "end_closed": []}, {"start_closed": [9], "end_closed": [1]}])
select("SELECT 1, 2147483647 + 1, 1.5, 'a', NULL, 7 / 2, true, ARRAY[1, NULL], 1::int, 0.5::float8")
select("SELECT count(*), sum(a), avg(1.5::float8), max(b) FROM t")
select("SELECT d, e, h FROM t WHERE a = 3")
select("SELECT a FROM t WHERE h > '2020-01-01T00:00:00.123456Z'")
select("SELECT '2020-01-01 10:00'::timestamptz, '2020-01-01'::date")
select("SELECT substr($1, $2, $3), length($1) * 2147483647", ("abcdef", "STRING"), (2, "INT64"), (3, "INT64"))
select("SELECT a FROM t WHERE a = $1 AND b = $2", (2, None), ("y", None))
select("SELECT a FROM t ORDER BY a LIMIT $1", (1, "INT64"))
select("SELECT $1", ("x", "INT64"))
select("SELECT $1")
select("SELECT a FROM t /*@ FORCE_INDEX=_BASE_TABLE */ WHERE a = 1")
select("SELECT 1 / 0")
select("SELECT 9223372036854775807 + 1")
select("SELECT 'a'::int")
select("SELECT missing")
select("SELECT * FROM missing")
select("SELEC 1")
select("SELECT 1; SELECT 2")
select("SELECT (SELECT a FROM t)")
select("SELECT spanner.pending_commit_timestamp()")
select("INSERT INTO t (a) VALUES (5)")
select("CREATE TABLE x (a int PRIMARY KEY)")
select("BEGIN")
run("INSERT INTO t (a) VALUES (10), (11)", "SELECT missing", "SELECT 1 / 0", "UPDATE t SET b = 'z' WHERE a >= 10 RETURNING a", "DELETE FROM t WHERE a = 11")
run("UPDATE t SET a = 12 WHERE a = 10")
run("UPDATE t SET c = spanner.pending_commit_timestamp() WHERE a = 10", "SELECT a FROM t WHERE a = 10", "SELECT c FROM t")
run("INSERT INTO t (a) VALUES (20)", "INSERT INTO t (a) VALUES (21), (20)")
run("INSERT INTO t (a, h) VALUES (30, spanner.pending_commit_timestamp())")
select("SELECT a, b, c IS NULL FROM t ORDER BY a")
""".strip().splitlines()

lines = [line.split("\t") for line in RECORDED.read_text().splitlines()]
answers = [answer(lambda: eval(case)) for case in CASES]
if sys.argv[1:] == ["--record"]:
    notes = {case: note for case, _, *note in lines}
    RECORDED.write_text(
        "".join("\t".join([case, got, *notes.get(case, [])]) + "\n" for case, got in zip(CASES, answers))
    )
else:
    assert [line[0] for line in lines] == CASES, "the cases have changed; record them again"
    wanted = [line[2] if line[2:] else line[1] for line in lines]
    wrong = [
        f"{case}\n  got    {got}\n  wanted {want}" for case, got, want in zip(CASES, answers, wanted) if got != want
    ]
    assert not wrong, "\n".join(wrong)
say("done")
