"""Checks that each ACL allows exactly the requests that it allows in Kafka.

The arguments are the superuser, and the password of all users. With Kafka's jars and a folder as further arguments, the
program asks Kafka instead."""

import contextlib
import socket
import sys
import time
from pathlib import Path

from helpers.checks import expect, say, soon
from helpers.kafka_peer import Peer
from helpers.kafka_wire import Connection, api_names, creation, errors, find, requests

ADMIN, PASSWORD, *ORIGINAL = sys.argv[1:]
TOPIC, CLUSTER = (2, "t"), (4, "kafka-cluster")
READ, WRITE, CREATE, DELETE, ALTER, DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS, ALL = 3, 4, 5, 6, 7, 8, 10, 11, 2
DENY, ALLOW = 2, 3
REFUSALS = {29, 30, 31, 53}

SEE = "Metadata ListOffsets OffsetForLeaderEpoch"
SEE_CLUSTER = "DescribeAcls DescribeLogDirs DescribeQuorum DescribeUserScramCredentials ListPartitionReassignments"
# In Holdfast, an ACL is a grant of the store, and only superusers give those.
CHANGE_CLUSTER = "DeleteAcls ElectLeaders AlterPartitionReassignments" + (" CreateAcls" if ORIGINAL else "")
SEE_CLUSTER_CONFIGS = "DescribeBroker DescribeClientQuotas ListConfigResources"
ALLOWED = {
    (TOPIC, READ): f"{SEE} Fetch DescribeProducers",
    (TOPIC, WRITE): f"{SEE} Produce",
    (TOPIC, CREATE): "CreateTopics",
    (TOPIC, DELETE): f"{SEE} DeleteRecords",
    (TOPIC, ALTER): f"{SEE} CreatePartitions",
    (TOPIC, DESCRIBE): SEE,
    (TOPIC, DESCRIBE_CONFIGS): "DescribeConfigs",
    (TOPIC, ALTER_CONFIGS): "DescribeConfigs AlterConfigs IncrementalAlterConfigs",
    (CLUSTER, ALTER): f"{SEE_CLUSTER} {CHANGE_CLUSTER}",
    (CLUSTER, DESCRIBE): SEE_CLUSTER,
    (CLUSTER, DESCRIBE_CONFIGS): SEE_CLUSTER_CONFIGS,
    (CLUSTER, ALTER_CONFIGS): f"{SEE_CLUSTER_CONFIGS} AlterBroker AlterClientQuotas",
}
OF_ALL = {name for names in ALLOWED.values() for name in names.split()}
NAMES = OF_ALL | {"CreateAcls"}
OF_TOPIC = {name for (resource, _), names in ALLOWED.items() if resource == TOPIC for name in names.split()}


@contextlib.contextmanager
def kafka(jars, folder):
    peer = Peer(jars, Path(folder))
    users = f'username="{ADMIN}" password="{PASSWORD}" user_{ADMIN}="{PASSWORD}" user_ann="{PASSWORD}"'
    settings = {
        "listener.security.protocol.map": "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
        "inter.broker.listener.name": "PLAINTEXT",
        "sasl.enabled.mechanisms": "PLAIN",
        "sasl.mechanism.inter.broker.protocol": "PLAIN",
        "listener.name.plaintext.plain.sasl.jaas.config": (
            f"org.apache.kafka.common.security.plain.PlainLoginModule required {users};"
        ),
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": f"User:{ADMIN};User:ANONYMOUS",
    }
    with peer.broker(settings):
        host, port = peer.address.split(":")
        soon("Kafka listens", lambda: socket.socket().connect_ex((host, int(port))) == 0)
        yield host, int(port)


def check(broker):
    root, ann = Connection(broker), Connection(broker)
    expect([root.log_in(ADMIN, PASSWORD), ann.log_in("ann", PASSWORD)], [set(), set()])
    [topic_id] = find(root.call("CreateTopics", 7, **creation("t")), "TopicId")
    known = api_names()
    versions = {known.get(api["ApiKey"]): api["MaxVersion"] for api in root.call("ApiVersions", 2)["ApiKeys"]}
    versions |= {"Fetch": 12, "Produce": 9, "ListOffsets": 7, "Metadata": 12, "DescribeLogDirs": 4}
    of_broker = {"Resources": [{"ResourceType": 4, "ResourceName": "1"}], "ValidateOnly": True}
    of_wire = {"ResourceTypeFilter": 1, "PrincipalFilter": "User:wire", "Operation": 1, "PermissionType": 1}
    calls = {name: (name, fields) for name, fields in requests("t", topic_id, "g").items()} | {
        "CreateTopics": ("CreateTopics", {**creation("t"), "ValidateOnly": True}),
        "DeleteAcls": ("DeleteAcls", {"Filters": [of_wire]}),
        # Kafka never answers a refused request for all users.
        "DescribeUserScramCredentials": ("DescribeUserScramCredentials", {"Users": [{"Name": "wire"}]}),
        "DescribeBroker": ("DescribeConfigs", of_broker),
        "AlterBroker": ("IncrementalAlterConfigs", of_broker),
    }

    def change(api, resource, operation, kind=ALLOW):
        acl = {"Operation": operation, "PermissionType": kind, "ResourceType": resource[0], "ResourceName": resource[1]}
        wanted = {"ResourceTypeFilter": resource[0], "PrincipalFilter": "User:ann", **acl}
        fields = {"Creations": [{**acl, "Principal": "User:ann", "Host": "*"}], "Filters": [wanted]}
        expect(errors(root.call(api, 3, **fields)), set(), api)
        # Kafka's brokers learn of an ACL a little later than its controller.
        time.sleep(0.3 if ORIGINAL else 0)

    def allowed():
        answer = lambda api, fields: ann.call(api, versions[api], **fields)
        return {name for name in NAMES if not errors(answer(*calls[name])) & REFUSALS}

    expect(allowed(), set())
    for acl, names in ALLOWED.items():
        change("CreateAcls", *acl)
        expect(allowed() ^ set(names.split()), set(), f"differences with {acl}")
        listed = root.call("DescribeAcls", 3, **of_wire | {"PrincipalFilter": "User:ann"})
        expect(find(listed, "Operation"), [acl[1]])
        change("DeleteAcls", *acl)
        expect(allowed(), set(), f"after the deletion of {acl}")

    change("CreateAcls", TOPIC, ALL)
    expect(allowed(), OF_TOPIC)
    for operation, names in [
        (ALTER, {"CreatePartitions"}),
        (ALTER_CONFIGS, {"AlterConfigs", "IncrementalAlterConfigs"}),
    ]:
        change("CreateAcls", TOPIC, operation, DENY)
        expect(OF_TOPIC - allowed(), names, f"denied by {operation}")
        change("DeleteAcls", TOPIC, operation, DENY)
    change("CreateAcls", CLUSTER, ALL)
    expect(allowed(), OF_ALL)


with kafka(*ORIGINAL) if ORIGINAL else contextlib.nullcontext() as address:
    check(address)
say("done")
