"""Counts the plays of singers in Spanner, with Google's client: `pip install google-cloud-spanner`.

Run it with `SPANNER_EMULATOR_HOST=127.0.0.1:9010`. Afterwards, `psql -h 127.0.0.1 demo.music.singers` shows the same table."""

from google.cloud import spanner
from google.cloud.spanner_admin_database_v1 import DatabaseDialect
from google.cloud.spanner_v1 import param_types

instance = spanner.Client(project="demo").instance("music", "projects/demo/instanceConfigs/emulator-config")
if not instance.exists():
    instance.create().result()

database = instance.database("singers", database_dialect=DatabaseDialect.POSTGRESQL)
if not database.exists():
    database.create().result()
    database.update_ddl(["""
        CREATE TABLE singers (
            id bigint PRIMARY KEY,
            name text NOT NULL,
            plays bigint NOT NULL DEFAULT 0,
            changed_at spanner.commit_timestamp
        )"""]).result()

with database.batch() as batch:
    batch.insert_or_update("singers", ["id", "name", "changed_at"], [
        (1, "Marc Richards", spanner.COMMIT_TIMESTAMP),
        (2, "Catalina Smith", spanner.COMMIT_TIMESTAMP),
    ])


def play(transaction):
    (plays,) = transaction.read("singers", ["plays"], spanner.KeySet(keys=[[1]])).one()
    transaction.execute_update("UPDATE singers SET plays = $1 WHERE id = 1", {"p1": plays + 1}, {"p1": param_types.INT64})


database.run_in_transaction(play)

with database.snapshot() as snapshot:
    for name, plays in snapshot.execute_sql("SELECT name, plays FROM singers ORDER BY id"):
        print(f"{name}: {plays}")
