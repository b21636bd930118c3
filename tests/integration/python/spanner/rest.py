"""Uses the REST API with the transport of Google's client, and with plain requests."""

import datetime
import json
import os
import urllib.error
import urllib.request

from google.api_core import exceptions
from google.auth.credentials import AnonymousCredentials
from google.cloud.spanner_admin_database_v1 import DatabaseAdminClient
from google.cloud.spanner_admin_instance_v1 import InstanceAdminClient
from google.cloud.spanner_v1 import SpannerClient

from helpers.checks import expect, expect_in, refused, say

ADDRESS = os.environ["SPANNER_EMULATOR_HOST"]
INSTANCE = "projects/test/instances/rest"
DATABASE = f"{INSTANCE}/databases/music"
TABLE = "CREATE TABLE Songs (\n  Id INT64,\n  Title STRING(MAX),\n  Scores ARRAY<FLOAT64>,\n) PRIMARY KEY(Id)"
instances, databases, data = (
    kind(
        transport=kind.get_transport_class("rest")(host=ADDRESS, url_scheme="http", credentials=AnonymousCredentials())
    )
    for kind in (InstanceAdminClient, DatabaseAdminClient, SpannerClient)
)


def post(path, body):
    """Returns the status and the text of the response."""
    try:
        response = urllib.request.urlopen(f"http://{ADDRESS}/v1/{path}", body.encode())
    except urllib.error.HTTPError as error:
        response = error
    return response.status, response.read().decode()


def administration():
    (config,) = instances.list_instance_configs(parent="projects/test")
    expect(instances.get_instance_config(name=config.name), config)
    created = instances.create_instance(
        parent="projects/test", instance_id="rest", instance={"config": config.name, "labels": {"a": "b"}}
    )
    expect((created.result().labels, created.metadata.instance.node_count), ({"a": "b"}, 1))
    instances.update_instance(
        instance={"name": INSTANCE, "display_name": "Rest"}, field_mask={"paths": ["display_name"]}
    ).result()
    expect(
        list(instances.list_instances({"parent": "projects/test", "filter": "display_name:Rest"})),
        [instances.get_instance(name=INSTANCE)],
    )
    databases.create_database(parent=INSTANCE, create_statement="CREATE DATABASE music").result()
    change = databases.update_database_ddl(database=DATABASE, statements=[TABLE])
    expect((change.exception(), len(change.metadata.commit_timestamps)), (None, 1))
    refused(databases.update_database_ddl(database=DATABASE, statements=[TABLE]).result, exceptions.FailedPrecondition)
    expect(databases.get_database_ddl(database=DATABASE).statements, [TABLE])
    for is_on in True, False:
        databases.update_database(
            database={"name": DATABASE, "enable_drop_protection": is_on},
            update_mask={"paths": ["enable_drop_protection"]},
        ).result()
        expect([found.enable_drop_protection for found in databases.list_databases(parent=INSTANCE)], [is_on])
    expect(len(list(databases.list_database_operations({"parent": INSTANCE, "page_size": 2}))), 5)
    expect(databases.get_operation({"name": change.operation.name}), change.operation)
    expect(len(databases.list_operations({"name": f"{DATABASE}/operations"}).operations), 5)
    refused(lambda: databases.list_backups(parent=INSTANCE), exceptions.MethodNotImplemented)


def transactions(session):
    def call(method, **request):
        return method({"session": session, **request})

    def insert(*row):
        return {"insert": {"table": "Songs", "columns": ["Id", "Title", "Scores"], "values": [row]}}

    transaction = call(data.begin_transaction, options={"read_write": {}}).id
    statement = {
        "sql": "INSERT Songs (Id, Title) VALUES (@id, REPEAT('é', 450000) || REPEAT('é', 450000))",
        "params": {"id": "1"},
        "param_types": {"id": {"code": "INT64"}},
    }
    batch = call(data.execute_batch_dml, transaction={"id": transaction}, seqno=1, statements=[statement] * 2)
    expect(([result.stats.row_count_exact for result in batch.result_sets], batch.status.code), ([1], 6))
    commit = call(
        data.commit,
        transaction_id=transaction,
        mutations=[insert("2", None, [1.5, None, "NaN"])],
        return_commit_stats=True,
    )
    answers = call(data.batch_write, mutation_groups=[{"mutations": [insert(id, "", [])]} for id in "23"])
    expect([(answer.indexes, answer.status.code) for answer in answers], [([0], 6), ([1], 0)])
    call(data.rollback, transaction_id=call(data.begin_transaction, options={"read_write": {}}).id)

    past = call(
        data.begin_transaction,
        options={"read_only": {"read_timestamp": commit.commit_timestamp, "return_read_timestamp": True}},
    )
    expect(past.read_timestamp, commit.commit_timestamp)
    read = {
        "transaction": {"id": past.id},
        "table": "Songs",
        "columns": ["Scores"],
        "key_set": {"ranges": [{"start_open": ["1"], "end_closed": ["9"]}]},
    }
    (partition,) = call(data.partition_read, **read).partitions
    expect(
        [list(row[0]) for row in call(data.read, **read, partition_token=partition.partition_token).rows],
        [[1.5, None, "NaN"]],
    )
    expect([len(part.values) for part in call(data.streaming_read, **read)], [1])
    expect(len(call(data.partition_query, transaction={"id": past.id}, sql="SELECT Id FROM Songs").partitions), 1)
    recent = {"single_use": {"read_only": {"max_staleness": datetime.timedelta(microseconds=1)}}}
    parts = list(
        call(
            data.execute_streaming_sql,
            transaction=recent,
            sql="SELECT Title FROM Songs WHERE Id = 1",
            query_mode="PROFILE",
        )
    )
    expect(("".join(value for part in parts for value in part.values), parts[0].chunked_value), ("é" * 900_000, True))
    expect(parts[-1].stats.query_stats["rows_returned"], "1")
    late_error = "SELECT IF(n < 50000, n, DIV(1, 0)) FROM UNNEST(GENERATE_ARRAY(1, 50000)) AS n"
    refused(lambda: list(call(data.execute_streaming_sql, sql=late_error)), (ValueError, exceptions.BadRequest))


def bad_input(session):
    status, text = post(f"{session}:commit", '{"singleUseTransaction": {"readWrite": {}}, "mutation": []}')
    expect((status, json.loads(text)["error"]["status"]), (400, "INVALID_ARGUMENT"))
    expect_in(text, "CommitRequest has no field `mutation`")
    for body in "{", '{"queryMode": "FAST"}', '{"params": {"a": ' + "[" * 100_000:
        expect(post(f"{session}:executeSql", body)[0], 400, body[:20])
    status, text = post(f"{INSTANCE}/databases/missing/sessions", "")
    expect((status, json.loads(text)["error"]["details"][0]["resourceName"]), (404, f"{INSTANCE}/databases/missing"))


administration()
first, second = (session.name for session in data.batch_create_sessions(database=DATABASE, session_count=2).session)
data.delete_session(name=second)
expect([session.name for session in data.list_sessions(database=DATABASE)], [data.get_session(name=first).name])
transactions(data.create_session({"database": DATABASE, "session": {"multiplexed": True}}).name)
bad_input(first)
databases.drop_database(database=DATABASE)
instances.delete_instance(name=INSTANCE)
refused(lambda: instances.get_instance(name=INSTANCE), exceptions.NotFound)
say("done")
