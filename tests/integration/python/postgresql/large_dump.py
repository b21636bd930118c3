"""Moves a large table from PostgreSQL 15 to Holdfast and back with `pg_dump`, and compares its rows.

The node has 128 MiB of query memory, so the program fails if `COPY` keeps the rows in it."""

import argparse
import re
import subprocess
import time
from pathlib import Path

import psycopg

from helpers.checks import expect
from helpers.postgresql_servers import server_folder, started_holdfast, started_postgresql

ROW_BYTES = 1024
SUMMARY = "SELECT count(*), sum(hashtextextended(note, id)) FROM large"


def move(title, source, target, pid):
    """Copies a database. Prints the time, and the most memory that the node has had so far."""
    began = time.monotonic()
    script = 'pg_dump "$0" | psql --no-psqlrc --quiet --set=ON_ERROR_STOP=1 "$1"'
    subprocess.run(["bash", "-o", "pipefail", "-c", script, source, target], check=True, stdout=subprocess.DEVNULL)
    peak_kib = int(re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())[1])
    print(f"{title}: {time.monotonic() - began:.0f} s, peak memory {peak_kib >> 10} MiB", flush=True)


parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--binary", required=True, help="start this binary of Holdfast")
parser.add_argument("--megabytes", type=int, default=2000, help="size of the table")
options = parser.parse_args()
with (
    server_folder("sql-dump") as folder,
    started_postgresql(folder / "postgresql") as theirs,
    started_holdfast(options.binary, folder / "holdfast", [f"postgresql.query_memory_bytes={128 << 20}"]) as (
        ours,
        pid,
    ),
    psycopg.connect(theirs, autocommit=True) as db,
):
    count = options.megabytes * 1_000_000 // ROW_BYTES
    db.execute(
        f"CREATE TABLE large AS SELECT id, repeat(md5(id::text), {ROW_BYTES // 32}) note FROM generate_series(1, {count}) id"
    )
    wanted = db.execute(SUMMARY).fetchone()
    move("in", theirs, ours, pid)
    db.execute("DROP TABLE large")
    move("out", ours, theirs, pid)
    expect(db.execute(SUMMARY).fetchone(), wanted)
    print(f"{count:,} rows are equal")
