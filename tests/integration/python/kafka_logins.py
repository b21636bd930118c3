"""Tests that no request of Kafka works without a login, or without a permission.

The arguments are the superuser and the password of all users. The user `ann` has no permissions at first."""

import sys

from checks import expect, say, wait_for_line
from kafka_checks import admin, consumer, create, fails, produce, receive
from kafka_wire import Connection, api_names, creation, encode, errors, find, join, requests, transaction_requests

ADMIN, PASSWORD = sys.argv[1:]


def log_in(user, password=PASSWORD):
    wire = Connection()
    wire.call("SaslHandshake", 1, Mechanism="PLAIN")
    return wire, errors(wire.call("SaslAuthenticate", 2, AuthBytes=f"\0{user}\0{password}".encode()))


root, _ = log_in(ADMIN)
topic_id = find(root.call("CreateTopics", 7, **creation("secret")), "TopicId")[0]
member = {"GroupId": "secret", "MemberId": "m"}
all_requests = {
    **requests("secret", topic_id, "secret"), "CreateTopics": creation("other"), "DeleteTopics": {"Topics": [{"Name": "secret"}]},
    "JoinGroup": join("secret"), "SyncGroup": member, "Heartbeat": member, "LeaveGroup": member, "DeleteGroups": {"GroupsNames": ["secret"]},
    **transaction_requests("secret", "secret", {"ProducerId": 1, "ProducerEpoch": 0}),
}
expect(errors(root.call("OffsetCommit", 8, **all_requests["OffsetCommit"])), set())
names = api_names()
newest = {names[api["ApiKey"]]: api["MaxVersion"] for api in Connection().call("ApiVersions", 3)["ApiKeys"]}
expect(set(newest) - set(all_requests), {"SaslHandshake", "SaslAuthenticate"}, "APIs that this test does not know")
del all_requests["ApiVersions"]
newest["AddPartitionsToTxn"] = 3

ann, _ = log_in("ann")
for api, fields in all_requests.items():
    expect(Connection().send(encode(api, newest[api], **fields)).frame(), None, f"{api} without a login")
    response = ann.call(api, newest[api], **fields)
    if api in ["DescribeCluster", "InitProducerId", "ListGroups"]:
        assert not errors(response) and "secret" not in str(response), response
    else:
        assert errors(response) in [{29}, {30}, {53}], (api, response)
expect(ann.call("Metadata", 12)["Topics"], [])
expect(errors(ann.call("InitProducerId", 5, TransactionalId="t", TransactionTimeoutMs=9000)), {53})
wrong, codes = log_in("ann", "wrong")
expect((codes, wrong.frame()), ({58}, None))
expect(errors(Connection().call("SaslHandshake", 1, Mechanism="GSSAPI")), {33})
expect(errors(Connection().call("SaslAuthenticate", 1, AuthBytes=f"\0ann\0{PASSWORD}".encode())), {34})
large = Connection()
large.socket.sendall(b"\0\1\0\0")
expect(large.frame(), None, "a large request before the login")

say("grant")
wait_for_line("granted")
login = {"security_protocol": "SASL_PLAINTEXT", "sasl_mechanism": "PLAIN", "sasl_username": "ann", "sasl_password": PASSWORD}
client = admin(**login)
create(client, "ann.orders")
expect(list(client.list_topics(timeout=20).topics), ["ann.orders"])
produce("ann.orders", [{"value": b"one"}], enable_idempotence=True, **login)
fails(lambda: produce("secret", [{"value": b"one"}], **login), "TOPIC_AUTHORIZATION_FAILED")
reader = consumer("ann", **login)
reader.subscribe(["ann.orders"])
expect(receive(reader, 1)[0].value(), b"one")
reader.commit(asynchronous=False)
reader.close()
expect(errors(ann.call("DeleteTopics", 6, Topics=[{"Name": "ann.orders"}])), {29})

say("drop")
wait_for_line("dropped")
expect(ann.send(encode("Metadata", 12)).frame(), None, "the user was dropped")
say("done")
