"""The driver finds texts with LIKE and a SASI index, also over several pages, and sees the options of the index."""

from cassandra import InvalidRequest

from helpers.common import cluster, expect, keyspace, refused, say, soon

TEXTS = 700
SASI = "org.apache.cassandra.index.sasi.SASIIndex"

c = cluster()
session = c.connect()
keyspace(session, "texts")
session.execute("CREATE TABLE t (id int PRIMARY KEY, v text)")
insert = session.prepare("INSERT INTO t (id, v) VALUES (?, ?)")
texts = {number: f"{number % 7}-text-{number}" for number in range(TEXTS)}
# The index is created in between, so it must contain older and newer texts.
for number, text in texts.items():
    if number == TEXTS // 2:
        session.execute(f"CREATE CUSTOM INDEX ON t (v) USING '{SASI}' WITH OPTIONS = {{'mode': 'CONTAINS'}}")
    session.execute(insert, (number, text))

select = session.prepare("SELECT id FROM t WHERE v LIKE ?")
select.fetch_size = 30
for pattern, matches in [
    ("3-%", lambda text: text.startswith("3-")),
    ("%9", lambda text: text.endswith("9")),
    ("%-text-1%", lambda text: "-text-1" in text),
    ("5-text-5", lambda text: text == "5-text-5"),
]:
    found = sorted(row.id for row in session.execute(select, [pattern]))
    expect(found, [number for number, text in texts.items() if matches(text)], pattern)
refused(lambda: session.execute(select, ["%"]), InvalidRequest, "LIKE value can't be empty.")

soon("the driver knows the index", lambda: "t_v_idx" in c.metadata.keyspaces["texts"].tables["t"].indexes)
options = dict(c.metadata.keyspaces["texts"].tables["t"].indexes["t_v_idx"].index_options)
expect(options, {"class_name": SASI, "mode": "CONTAINS", "target": "v"}, "options of the index")
c.shutdown()
say("done")
