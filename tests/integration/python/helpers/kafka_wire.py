"""Sends requests of Kafka without a client. Kafka's own definitions of the messages, which the package kafka-python
contains, encode them and decode the responses. So they check the server's definitions."""

import functools
import json
import pathlib
import re
import socket
import struct
import time

import kafka
from kafka.record.default_records import DefaultRecordBatchBuilder

from helpers.checks import expect
from helpers.common import address

DEFINITIONS = pathlib.Path(kafka.__file__).parent / "protocol/schemas/resources"
NUMBERS = {
    "bool": "?",
    "int8": "b",
    "int16": ">h",
    "uint16": ">H",
    "int32": ">i",
    "int64": ">q",
    "float64": ">d",
    "uuid": "16s",
}
# The time of all records. Retention would remove much older ones.
TIMESTAMP = int(time.time()) * 1000


@functools.cache
def definition(name):
    message = json.loads(re.sub(r"(?m)^\s*//.*$", "", (DEFINITIONS / f"{name}.json").read_text()))
    shared = {"[]" + struct["name"]: struct["fields"] for struct in message.get("commonStructs", [])}

    def resolve(field):
        fields = field.get("fields", shared.get(field["type"]))
        return {**field, "fields": [resolve(inner) for inner in fields]} if fields is not None else field

    return resolve(message)


def api_names():
    """Returns the name of each API by its key. The package lacks the APIs of the consumer protocol and of share
    groups."""
    names = [path.stem.removesuffix("Request") for path in DEFINITIONS.glob("*Request.json")]
    return {definition(name + "Request")["apiKey"]: name for name in names}


def versions(text):
    bounds = [] if text == "none" else [int(bound) for bound in text.replace("+", "-99").split("-")]
    return range(bounds[0], bounds[-1] + 1) if bounds else range(0)


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


class Codec:
    """Encodes and decodes the messages of one API in one version."""

    def __init__(self, api, version):
        self.version, self.rest = version, b""
        self.is_flexible = version in versions(definition(api + "Request")["flexibleVersions"])

    def fields(self, field):
        return [
            inner for inner in field["fields"] if self.version in versions(inner["versions"]) and "tag" not in inner
        ]

    def is_nullable(self, field):
        return self.version in versions(field.get("nullableVersions", "none"))

    def length(self, length, form):
        return varint(length + 1) if self.is_flexible else struct.pack(form, length)

    def encode(self, field, kind, value):
        """Encodes a value. None stands for null if the field allows it, and otherwise for the default."""
        if kind in NUMBERS:
            default = (
                b""
                if kind == "uuid"
                else 0
                if field.get("default") == "null"
                else int(str(field.get("default", 0)).lower().replace("true", "1").replace("false", "0"), 0)
            )
            return struct.pack(NUMBERS[kind], default if value is None else value)
        form = ">h" if kind == "string" else ">i"
        if value is None and self.is_nullable(field):
            return self.length(-1, form)
        if kind.startswith("[]"):
            return self.length(len(value or []), form) + b"".join(
                self.encode(field, kind[2:], one) for one in value or []
            )
        if "fields" not in field:
            data = value.encode() if isinstance(value, str) else value or b""
            return self.length(len(data), form) + data
        parts = [self.encode(inner, inner["type"], value.get(inner["name"])) for inner in self.fields(field)]
        # The server must skip a tagged field that it does not know.
        return b"".join(parts) + (b"\x01\x63\x02ab" if self.is_flexible else b"")

    def take(self, count):
        assert count <= len(self.rest), "the response is too short"
        taken, self.rest = self.rest[:count], self.rest[count:]
        return taken

    def number(self, form):
        return struct.unpack(form, self.take(struct.calcsize(form)))[0]

    def varint(self):
        byte = self.number("B")
        return byte if byte < 128 else byte - 128 + (self.varint() << 7)

    def decode(self, field, kind):
        if kind in NUMBERS:
            return self.number(NUMBERS[kind])
        if "fields" in field and not kind.startswith("[]"):
            value = {inner["name"]: self.decode(inner, inner["type"]) for inner in self.fields(field)}
            for _ in range(self.varint() if self.is_flexible else 0):
                tag, length = self.varint(), self.varint()
                (inner,), after = [inner for inner in field["fields"] if inner.get("tag") == tag], self.rest[length:]
                value[inner["name"]] = self.decode(inner, inner["type"])
                expect(self.rest, after, f"end of {inner['name']}")
            return value
        length = self.varint() - 1 if self.is_flexible else self.number(">h" if kind == "string" else ">i")
        if length < 0:
            assert self.is_nullable(field), f"{field['name']} must not be null"
            return None
        if kind.startswith("[]"):
            return [self.decode(field, kind[2:]) for _ in range(length)]
        return self.take(length).decode() if kind == "string" else self.take(length)


def encode(api, version, **fields):
    """Returns a request without its length. Fields that the version does not have are left out."""
    request, codec = definition(api + "Request"), Codec(api, version)
    header = struct.pack(">hhih4s", request["apiKey"], version, 7, 4, b"wire") + (b"\0" if codec.is_flexible else b"")
    return header + codec.encode(request, "struct", fields)


class Connection:
    def __init__(self, broker=None):
        self.socket = socket.create_connection(broker or address("kafka"), timeout=30)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input = self.socket.makefile("rb")

    def send(self, request):
        self.socket.sendall(struct.pack(">i", len(request)) + request)
        return self

    def frame(self):
        """Returns the next response, or None at the end of the connection."""
        try:
            length = self.input.read(4)
        except ConnectionResetError:
            return None
        return self.input.read(struct.unpack(">i", length)[0]) if length else None

    def receive(self, api, version):
        codec = Codec(api, version)
        codec.rest = self.frame()
        assert codec.rest is not None, f"{api} {version}: the connection has ended"
        expect(codec.number(">i"), 7, "correlation id")
        assert not codec.is_flexible or api == "ApiVersions" or codec.varint() == 0
        response = codec.decode(definition(api + "Response"), "struct")
        expect(codec.rest, b"", f"end of {api} {version}")
        return response

    def call(self, api, version, **fields):
        return self.send(encode(api, version, **fields)).receive(api, version)

    def log_in(self, user, password):
        """Returns the errors of a login."""
        self.call("SaslHandshake", 1, Mechanism="PLAIN")
        return errors(self.call("SaslAuthenticate", 2, AuthBytes=f"\0{user}\0{password}".encode()))

    def close(self):
        self.input.close()
        self.socket.close()


def find(message, name):
    """Returns all values of the fields with this name, at any depth."""
    if isinstance(message, dict):
        return [found for key, value in message.items() for found in ([value] if key == name else find(value, name))]
    return [found for value in message for found in find(value, name)] if isinstance(message, list) else []


def errors(response):
    return set(find(response, "ErrorCode") + find(response, "PartitionErrorCode")) - {0}


def batch(values, producer=-1, epoch=-1, sequence=-1, is_transactional=False, codec=0, key=None):
    builder = DefaultRecordBatchBuilder(2, codec, is_transactional, producer, epoch, sequence, 1 << 30)
    for offset, value in enumerate(values):
        builder.append(offset, TIMESTAMP, key, value, [])
    return bytes(builder.build())


def requests(topic, topic_id, group):
    """Returns a request for each API that needs neither a login nor a membership. Each names a topic or a group in the
    fields of all versions."""
    partition = {
        "Index": 0,
        "Partition": 0,
        "PartitionIndex": 0,
        "PartitionMaxBytes": 1000,
        "Timestamp": -1,
        "Records": batch([b"v"]),
    }
    named = {
        "Name": topic,
        "Topic": topic,
        "TopicId": topic_id,
        "Partitions": [partition],
        "PartitionData": [partition],
        "PartitionIndexes": [0],
    }
    config = {
        "Resources": [{"ResourceType": 2, "ResourceName": topic, "Configs": [{"Name": "segment.ms", "Value": "9"}]}]
    }
    acl = {
        "ResourceType": 2,
        "ResourceName": topic,
        "Principal": "User:wire",
        "Host": "*",
        "Operation": 3,
        "PermissionType": 3,
    }
    acls = {"ResourceTypeFilter": 1, "Operation": 1, "PermissionType": 1}
    scram = {"Name": "wire", "Mechanism": 1, "Iterations": 4096, "Salt": b"s", "SaltedPassword": bytes(32)}
    quota = {
        "Entity": [{"EntityType": "client-id", "EntityName": "other"}],
        "Ops": [{"Key": "producer_byte_rate", "Value": 5}],
    }
    return {
        "AlterUserScramCredentials": {"Upsertions": [scram]},
        "DescribeUserScramCredentials": {},
        "CreateAcls": {"Creations": [acl]},
        "DescribeAcls": acls,
        "DeleteAcls": {"Filters": [acls]},
        "AlterClientQuotas": {"Entries": [quota]},
        "DescribeClientQuotas": {},
        "ApiVersions": {"ClientSoftwareName": "wire", "ClientSoftwareVersion": "1"},
        "DescribeCluster": {},
        "InitProducerId": {},
        "Metadata": {"Topics": [{"Name": topic}]},
        "Produce": {"Acks": -1, "TopicData": [named]},
        "Fetch": {"Topics": [named]},
        "ListOffsets": {"Topics": [named]},
        "OffsetForLeaderEpoch": {"Topics": [named]},
        "DeleteRecords": {"Topics": [named]},
        "DescribeConfigs": {**config, "IncludeSynonyms": True},
        "AlterConfigs": config,
        "IncrementalAlterConfigs": config,
        "CreatePartitions": {"Topics": [{"Name": topic, "Count": 9}], "ValidateOnly": True},
        "FindCoordinator": {"Key": group, "CoordinatorKeys": [group]},
        "OffsetCommit": {"GroupId": group, "Topics": [named]},
        "OffsetFetch": {"GroupId": group, "Topics": [named], "Groups": [{"GroupId": group, "Topics": [named]}]},
        "DescribeGroups": {"Groups": [group]},
        "ListGroups": {},
        "ListTransactions": {},
        "ListConfigResources": {},
        "DescribeLogDirs": {},
        "DescribeProducers": {"Topics": [named]},
        "DescribeQuorum": {"Topics": [{"TopicName": "__cluster_metadata", "Partitions": [{}]}]},
        "ElectLeaders": {},
        "AlterPartitionReassignments": {"Topics": [{"Name": topic, "Partitions": [{"Replicas": [1]}]}]},
        "ListPartitionReassignments": {},
        "OffsetDelete": {"GroupId": group, "Topics": [{**named, "Partitions": [{"PartitionIndex": 0}]}]},
    }


def transaction_requests(topic, group, producer):
    """Returns the requests of one transaction, in their order. `producer` is the response to InitProducerId."""
    fields = {"TransactionalId": "t", "ProducerId": producer["ProducerId"], "ProducerEpoch": producer["ProducerEpoch"]}
    topics = [{"Name": topic, "Partitions": [0]}]
    return {
        "AddPartitionsToTxn": {
            **{f"V3AndBelow{name}": value for name, value in fields.items()},
            "V3AndBelowTopics": topics,
        },
        "AddOffsetsToTxn": {**fields, "GroupId": group},
        "TxnOffsetCommit": {**fields, "GroupId": group, "Topics": [{"Name": topic, "Partitions": [{}]}]},
        "DescribeTransactions": {"TransactionalIds": ["t"]},
        "EndTxn": {**fields, "Committed": True},
    }


def abort(topic, producer, partitions=(0,)):
    """Returns the request WriteTxnMarkers with which an operator aborts a transaction."""
    marker = {"ProducerId": producer["ProducerId"], "ProducerEpoch": producer["ProducerEpoch"]}
    return {"Markers": [{**marker, "Topics": [{"Name": topic, "PartitionIndexes": partitions}]}]}


def creation(topic):
    return {"Topics": [{"Name": topic, "NumPartitions": 1, "ReplicationFactor": 1}]}


def join(group, member=""):
    return {
        "GroupId": group,
        "SessionTimeoutMs": 30_000,
        "RebalanceTimeoutMs": 1000,
        "MemberId": member,
        "ProtocolType": "test",
        "Protocols": [{"Name": "p", "Metadata": b"m"}],
    }


def text(value):
    return varint(len(value) + 1) + value.encode()


def array(items):
    return varint(len(items) + 1) + b"".join(items)


def flexible_request(key, version, body):
    return struct.pack(">hhihb", key, version, 7, 0, 0) + body + b"\0"


def share_requests(group, topic, topic_id, partitions=1):
    """Returns a request of each API of share groups, in an order in which all are valid. The first three name a
    member."""
    member, indexes = text(group) + text("m"), [struct.pack(">i", index) for index in range(partitions)]
    # Each partition has one acceptance of its first 2,000 records. A zero byte ends a structure.
    accepted = array(
        [
            topic_id
            + array([index + array([struct.pack(">qq", 0, 1999) + b"\2\1\0"]) + b"\0" for index in indexes])
            + b"\0"
        ]
    )
    bodies = {
        (76, 1): member + bytes(5) + array([text(topic)]),
        (78, 1): member + struct.pack(">6i", 0, 0, 0, 1 << 30, 1 << 30, 1) + accepted + array([]),
        (79, 1): member + struct.pack(">i", 1) + accepted,
        (77, 1): array([text(group)]) + b"\0",
        (90, 1): array([text(group) + array([text(topic) + array(indexes) + b"\0"]) + b"\0"]),
        (91, 0): text(group) + array([text(topic) + array([index + bytes(9) for index in indexes]) + b"\0"]),
        (92, 0): text(group) + array([text(topic) + b"\0"]),
    }
    return [flexible_request(key, version, body) for (key, version), body in bodies.items()]
