"""Checks logins and privileges of Spanner's calls. The arguments are a superuser, and the password of all users."""

import os
import sys
import time

import grpc
import psycopg
import requests
from google.api_core import exceptions
from google.cloud.spanner_admin_database_v1 import DatabaseAdminClient
from google.cloud.spanner_admin_instance_v1 import InstanceAdminClient
from google.cloud.spanner_v1 import SpannerClient

from helpers.checks import expect, refused, say

ADMIN, PASSWORD = sys.argv[1:]
INSTANCE = "projects/test/instances/test"
DATABASE = f"{INSTANCE}/databases/logins"
channel = grpc.insecure_channel(os.environ["HOLDFAST_SPANNER"])
instances, databases, data = (
    kind(transport=kind.get_transport_class("grpc")(channel=channel))
    for kind in (InstanceAdminClient, DatabaseAdminClient, SpannerClient)
)


def call(user, method, **request):
    return method(request=request, metadata=[("authorization", f"Bearer {user}:{PASSWORD}")] if user else [])


def for_admin_only(method, **request):
    for user, error in (
        (None, exceptions.Unauthenticated),
        ("nobody", exceptions.Unauthenticated),
        ("reader", exceptions.PermissionDenied),
    ):
        refused(lambda: call(user, method, **request), error)
    return call(ADMIN, method, **request)


for_admin_only(instances.create_instance, parent="projects/test", instance_id="test", instance={"node_count": 1})
for_admin_only(
    databases.create_database, parent=INSTANCE, create_statement="CREATE DATABASE logins", database_dialect="POSTGRESQL"
)
for_admin_only(
    databases.update_database_ddl, database=DATABASE, statements=["CREATE TABLE secrets (id bigint PRIMARY KEY)"]
)
sessions = {user: call(user, data.create_session, database=DATABASE).name for user in (ADMIN, "reader", "stranger")}
insert = {
    "single_use_transaction": {"read_write": {}},
    "mutations": [{"insert": {"table": "secrets", "columns": ["id"], "values": [["1"]]}}],
}
refused(lambda: call("reader", data.commit, session=sessions["reader"], **insert), exceptions.PermissionDenied)
call(ADMIN, data.commit, session=sessions[ADMIN], **insert)

transaction = call(ADMIN, data.begin_transaction, session=sessions[ADMIN], options={"read_write": {}}).id
for method, request in (
    (data.execute_sql, {"sql": "SELECT id FROM secrets"}),
    (data.read, {"table": "secrets", "columns": ["id"], "key_set": {"all_": True}}),
):
    expect([list(row) for row in call("reader", method, session=sessions["reader"], **request).rows], [["1"]])
    refused(lambda: call("stranger", method, session=sessions["stranger"], **request), exceptions.PermissionDenied)
    refused(lambda: call("stranger", method, session=sessions[ADMIN], **request), exceptions.NotFound)
    refused(
        lambda: call("stranger", method, session=sessions["stranger"], transaction={"id": transaction}, **request),
        exceptions.InvalidArgument,
    )

for user, status in (None, 401), ("nobody", 401), ("stranger", 403), ("reader", 200):
    url = f"http://{os.environ['HOLDFAST_SPANNER']}/v1/{sessions.get(user, sessions[ADMIN])}:executeSql"
    response = requests.post(
        url, json={"sql": "SELECT id FROM secrets"}, headers={"authorization": user and f"Bearer {user}:{PASSWORD}"}
    )
    expect(response.status_code, status, f"REST for {user}")

own = call(
    "writer",
    databases.update_database_ddl,
    database=DATABASE,
    statements=["CREATE TABLE notes (id bigint PRIMARY KEY)"],
).operation.name
for user, count in (ADMIN, 3), ("writer", 1), ("reader", 0):
    expect(
        len(list(call(user, databases.list_database_operations, parent=INSTANCE))),
        count,
        f"operations that {user} sees",
    )
    expect(len(call(user, databases.list_operations, name=f"{DATABASE}/operations").operations), count)
assert call("writer", databases.get_operation, name=own).done
refused(lambda: call("reader", databases.get_operation, name=own), exceptions.PermissionDenied)

sql = psycopg.connect(
    f"postgresql://{ADMIN}:{PASSWORD}@{os.environ['HOLDFAST_POSTGRESQL']}/test.test.logins", autocommit=True
)
sql.execute("ALTER TABLE secrets SPLIT AT VALUES (0)")
sql.execute("GRANT SELECT ON secrets TO stranger")
session = sessions["stranger"]
# After a second without commits, a read outside the first range has to wait for its timestamp.
time.sleep(1.1)
snapshot = call(
    "stranger",
    data.begin_transaction,
    session=session,
    options={"read_only": {"strong": True, "return_read_timestamp": True}},
)
reads = [
    (data.partition_query, {"sql": "SELECT id FROM secrets", "transaction": {"id": snapshot.id}}),
    (
        data.partition_read,
        {"table": "secrets", "columns": ["id"], "key_set": {"all_": True}, "transaction": {"id": snapshot.id}},
    ),
    (
        data.execute_sql,
        {
            "sql": "SELECT id FROM secrets",
            "transaction": {"single_use": {"read_only": {"read_timestamp": snapshot.read_timestamp}}},
        },
    ),
]
for revocation, calls in [
    ("SELECT ON secrets FROM stranger", reads),
    ('CONNECT ON DATABASE "test.test.logins" FROM PUBLIC', [(data.execute_sql, {"sql": "SELECT 1"})]),
]:
    for method, request in calls:
        call("stranger", method, session=session, **request)
    sql.execute(f"REVOKE {revocation}")
    for method, request in calls:
        refused(lambda: call("stranger", method, session=session, **request), exceptions.PermissionDenied)

for_admin_only(databases.drop_database, database=DATABASE)
for_admin_only(instances.delete_instance, name=INSTANCE)
say("done")
