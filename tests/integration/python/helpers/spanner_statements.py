"""Runs statements of GoogleSQL through Spanner's gRPC API, without retries, and returns each answer as one line of
text.

A statement may end with parameters, as in `SELECT @a, @b -- with {"a ARRAY<INT64>": ["1"], "b": "no type"}`. The values
have the form that the API uses. The character `⏎` stands for a line break."""

import json
import re
import time
import uuid

import grpc
from google.cloud import spanner_admin_database_v1 as databases
from google.cloud import spanner_admin_instance_v1 as instances
from google.cloud import spanner_v1 as data
from google.longrunning import operations_pb2
from google.protobuf import json_format

SERVICES = {
    data: "google.spanner.v1.Spanner",
    databases: "google.spanner.admin.database.v1.DatabaseAdmin",
    instances: "google.spanner.admin.instance.v1.InstanceAdmin",
}
CODES = {code.value[0]: code.name for code in grpc.StatusCode}
LIMIT_S = 20


class Failure(Exception):
    """Contains the name of a gRPC code, and a message."""


class Database:
    """Creates an empty database in an instance of its own. The end of a `with` block deletes both."""

    def __init__(self, address, dialect="GOOGLE_STANDARD_SQL"):
        self.address, self.channel, name = address, grpc.insecure_channel(address), f"g{uuid.uuid4().hex[:20]}"
        self.dialect = dialect
        self.instance = f"projects/test/instances/{name}"
        self.name = f"{self.instance}/databases/googlesql"
        settings = {"config": "projects/test/instanceConfigs/emulator-config", "display_name": name, "node_count": 1}
        self.operate(instances, "CreateInstance", parent="projects/test", instance_id=name, instance=settings)
        creation = {"create_statement": "CREATE DATABASE googlesql", "database_dialect": dialect}
        self.operate(databases, "CreateDatabase", parent=self.instance, **creation)
        self.session = self.call(data, "CreateSession", data.Session, database=self.name).name

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.call(databases, "DropDatabase", database=self.name)
        self.call(instances, "DeleteInstance", name=self.instance)
        self.channel.close()

    def send(self, method, request):
        try:
            return self.channel.unary_unary(method)(request.SerializeToString(), timeout=LIMIT_S)
        except grpc.RpcError as error:
            raise Failure(error.code().name, error.details()) from None

    def call(self, api, method, response=None, **fields):
        """Returns the response as a message of the type `response`, or else as bytes."""
        request = json_format.ParseDict(fields, getattr(api, f"{method}Request").pb()())
        got = self.send(f"/{SERVICES[api]}/{method}", request)
        return response.pb().FromString(got) if response else got

    def operate(self, api, method, **fields):
        """Starts an operation and waits for its end."""
        operation, end = (
            operations_pb2.Operation.FromString(self.call(api, method, **fields)),
            time.monotonic() + LIMIT_S,
        )
        while not operation.done:
            if time.monotonic() > end:
                raise Failure("DEADLINE_EXCEEDED", "the operation does not end")
            time.sleep(0.01)
            request = operations_pb2.GetOperationRequest(name=operation.name)
            operation.ParseFromString(self.send("/google.longrunning.Operations/GetOperation", request))
        if operation.error.code:
            raise Failure(CODES[operation.error.code], operation.error.message)

    def define(self, *statements):
        self.operate(databases, "UpdateDatabaseDdl", database=self.name, statements=list(statements))

    def definitions(self):
        return list(
            self.call(databases, "GetDatabaseDdl", databases.GetDatabaseDdlResponse, database=self.name).statements
        )

    def show_ddl(self):
        """Returns the definitions, and a remark if a new database does not accept or repeat them."""
        statements, remark = self.definitions(), ""
        if statements:
            with Database(self.address, self.dialect) as copy:
                try:
                    copy.define(*statements)
                except Failure as failure:
                    return f"{compact(statements)} but a copy fails with {failure.args[0]}", failure.args[1]
                if copy.definitions() != statements:
                    remark = f" but a copy has {compact(copy.definitions())}"
        return compact(statements) + remark, ""

    def change(self, request):
        transaction = self.call(
            data, "BeginTransaction", data.Transaction, session=self.session, options={"read_write": {}}
        )
        identity = json_format.MessageToDict(transaction)["id"]
        try:
            result = self.call(data, "ExecuteSql", data.ResultSet, transaction={"id": identity}, seqno=1, **request)
        except Failure:
            try:
                self.call(data, "Rollback", session=self.session, transaction_id=identity)
            except Failure:
                pass  # The error may have ended the transaction already.
            raise
        self.call(data, "Commit", session=self.session, transaction_id=identity)
        return f"count {result.stats.row_count_exact}" + (
            f" {table(result, False)}" if result.metadata.row_type.fields else ""
        )

    def answer(self, line):
        """Returns the answer to a statement, and the message of its error. The first word after any hint selects the
        call."""
        text, _, parameters = line.replace("⏎", "\n").partition(" -- with ")
        word = re.match(r"(@\{.*?\})?\s*(\w*)", text)[2].upper()
        request = {"session": self.session, "sql": text, "params": {}, "param_types": {}}
        for key, value in json.loads(parameters or "{}").items():
            name, _, kind = key.partition(" ")
            request["params"][name] = value
            if kind:
                request["param_types"][name] = parse_type(re.findall(r"\w+|[<>,]", kind))
        try:
            if text == "SHOW DDL":
                return self.show_ddl()
            if word in ("CREATE", "ALTER", "DROP", "RENAME", "GRANT", "REVOKE", "ANALYZE"):
                self.define(text)
                return "OK", ""
            if word in ("INSERT", "UPDATE", "DELETE"):
                return self.change(request), ""
            result = self.call(
                data,
                "ExecuteSql",
                data.ResultSet,
                transaction={"single_use": {"read_only": {"strong": True}}},
                **request,
            )
            return table(result, is_ordered(text)), ""
        except Failure as failure:
            return failure.args


def is_ordered(text):
    """Tells whether a query has ORDER BY outside of all parentheses."""
    count = 1
    while count:
        text, count = re.subn(r"\([^()]*\)", "", text)
    return "ORDER BY" in text.upper()


def parse_type(words):
    """Removes the words of one type from the start of a list, and returns the type. Each field of a struct needs a
    name."""
    kind, fields = {"code": words.pop(0)}, []
    if kind["code"] == "ARRAY":
        words.pop(0)
        kind["array_element_type"] = parse_type(words)
        words.pop(0)
    elif kind["code"] == "STRUCT":
        while words.pop(0) != ">":
            fields.append({"name": words.pop(0), "type": parse_type(words)})
        kind["struct_type"] = {"fields": fields}
    return kind


def type_text(kind):
    name = data.TypeCode(kind.code).name
    if name == "ARRAY":
        return f"ARRAY<{type_text(kind.array_element_type)}>"
    return f"STRUCT<{fields_text(kind.struct_type)}>" if name == "STRUCT" else name


def fields_text(struct):
    return ", ".join(f"{field.name} {type_text(field.type_)}".lstrip() for field in struct.fields)


def plain(value):
    kind = value.WhichOneof("kind")
    if kind == "list_value":
        return [plain(element) for element in value.list_value.values]
    return None if kind == "null_value" else getattr(value, kind)


def compact(value):
    return json.dumps(value, ensure_ascii=False, separators=(",", ":"))


def table(result, keeps_order):
    rows = [compact([plain(value) for value in row.values]) for row in result.rows]
    return " ".join([f"({fields_text(result.metadata.row_type)})", *(rows if keeps_order else sorted(rows))])


def report(statement, wanted, got, message):
    """Prints a difference. Long answers are shown from shortly before the first character that differs."""
    same = next((place for place, (a, b) in enumerate(zip(wanted, got)) if a != b), min(len(wanted), len(got)))
    start = max(0, same - 100) if max(len(wanted), len(got)) > 400 else 0
    print(statement)
    for label, text in ("wanted", wanted), ("got   ", got):
        print(
            f"  {label} {'... ' if start else ''}{text[start : start + 400]}{' ...' if text[start + 400 :] else ''}",
            flush=True,
        )
    if message:
        print(f"  error  {message.splitlines()[0][:300]}", flush=True)
