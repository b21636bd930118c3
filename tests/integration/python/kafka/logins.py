"""Tests that no request of Kafka works without a login, or without a permission.

The arguments are the superuser and the password of all users. The user `ann` has no permissions at first."""

import contextlib
import sys

import psycopg
from confluent_kafka import KafkaException
from confluent_kafka.admin import (
    AclBinding,
    AclBindingFilter,
    ScramCredentialInfo,
    ScramMechanism,
    UserScramCredentialDeletion,
    UserScramCredentialUpsertion,
)
from kafka import KafkaConsumer

from helpers.checks import expect, say, wait_for_line
from helpers.common import address
from helpers.kafka_checks import BROKER, admin, consumer, create, fails, produce, receive, result
from helpers.kafka_wire import (
    Connection,
    abort,
    api_names,
    creation,
    encode,
    errors,
    find,
    join,
    requests,
    share_requests,
    transaction_requests,
)

ADMIN, PASSWORD = sys.argv[1:]


def log_in(user, password=PASSWORD):
    wire = Connection()
    return wire, wire.log_in(user, password)


def login_of(user, mechanism, password=PASSWORD):
    return {
        "security_protocol": "SASL_PLAINTEXT",
        "sasl_mechanism": mechanism,
        "sasl_username": user,
        "sasl_password": password,
    }


def can_log_in(*login):
    failures = []
    client = admin(error_cb=failures.append, **login_of(*login))
    while not failures:
        with contextlib.suppress(KafkaException):
            return bool(client.list_topics(timeout=0.5).brokers)
        client.poll(0)
    assert "Invalid username or password" in failures[0].str(), failures
    return False


root, _ = log_in(ADMIN)
topic_id = find(root.call("CreateTopics", 7, **creation("secret")), "TopicId")[0]
member = {"GroupId": "secret", "MemberId": "m"}
all_requests = {
    **requests("secret", topic_id, "secret"),
    "CreateTopics": creation("other"),
    "DeleteTopics": {"Topics": [{"Name": "secret"}]},
    "JoinGroup": join("secret"),
    "SyncGroup": member,
    "Heartbeat": member,
    "LeaveGroup": member,
    "DeleteGroups": {"GroupsNames": ["secret"]},
    **transaction_requests("secret", "secret", {"ProducerId": 1, "ProducerEpoch": 0}),
    "WriteTxnMarkers": abort("secret", {"ProducerId": 1, "ProducerEpoch": 0}),
}
expect(errors(root.call("OffsetCommit", 8, **all_requests["OffsetCommit"])), set())
names = api_names()
newest = {
    names[api["ApiKey"]]: api["MaxVersion"]
    for api in Connection().call("ApiVersions", 3)["ApiKeys"]
    if api["ApiKey"] in names
}
expect(set(newest) - set(all_requests), {"SaslHandshake", "SaslAuthenticate"}, "APIs that this test does not know")
del all_requests["ApiVersions"]
newest["AddPartitionsToTxn"] = 3

ann, _ = log_in("ann")
for api, fields in all_requests.items():
    expect(Connection().send(encode(api, newest[api], **fields)).frame(), None, f"{api} without a login")
    response = ann.call(api, newest[api], **fields)
    if api in ["DescribeCluster", "InitProducerId", "ListGroups", "ListTransactions"]:
        assert not errors(response) and "secret" not in str(response), response
    elif api == "DescribeLogDirs":
        expect((errors(response), response["Results"]), ({31}, []))
    else:
        assert errors(response) in [{29}, {30}, {31}, {53}], (api, response)
GROUP_DENIED, TOPIC_DENIED = b"\0\x1e", b"\0\x1d"
for request in share_requests("secret", "secret", topic_id):
    assert Connection().send(request).frame() is None and GROUP_DENIED in ann.send(request).frame(), request
expect(find(ann.call("Metadata", 12)["Topics"], "Name"), ["__consumer_offsets"])
OFFSETS = {"Topics": [{"Topic": "__consumer_offsets", "Partitions": [{"PartitionMaxBytes": 9000}]}]}
expect([b"secret" in find(user.call("Fetch", 4, **OFFSETS), "Records")[0] for user in (root, ann)], [True, False])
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
for request in share_requests("ann", "secret", topic_id)[:3]:
    assert TOPIC_DENIED in ann.send(request).frame(), request
login = login_of("ann", "PLAIN")
client = admin(**login)
create(client, "ann.orders")
expect(list(client.list_topics(timeout=20).topics), ["ann.orders", "__consumer_offsets"])
produce("ann.orders", [{"value": b"one"}], enable_idempotence=True, **login)
fails(lambda: produce("secret", [{"value": b"one"}], **login), "TOPIC_AUTHORIZATION_FAILED")
reader = consumer("ann", **login)
reader.subscribe(["ann.orders"])
expect(receive(reader, 1)[0].value(), b"one")
reader.commit(asynchronous=False)
reader.close()
expect(errors(ann.call("DeleteTopics", 6, Topics=[{"Name": "ann.orders"}])), {29})

fails(lambda: result(client.describe_consumer_groups(["secret"])), "GROUP_AUTHORIZATION_FAILED")
for group, topic, error in [("secret", "ann.orders", "GROUP"), ("ann", "secret", "TOPIC")]:
    reader = consumer(group, protocol="consumer", **login)
    reader.subscribe([topic])
    fails(lambda: receive(reader, 1), f"{error}_AUTHORIZATION_FAILED")
    reader.close()

# SCRAM works with the passwords of the store, and with those that Kafka's tools set.
expect(
    [
        can_log_in("ann", "SCRAM-SHA-256"),
        can_log_in("ann", "SCRAM-SHA-512", "wrong"),
        can_log_in("nobody", "SCRAM-SHA-256"),
    ],
    [True, False, False],
)
for version in [None, (0, 10, 2)]:
    scram = {
        "security_protocol": "SASL_PLAINTEXT",
        "sasl_mechanism": "SCRAM-SHA-512",
        "sasl_plain_username": "ann",
        "sasl_plain_password": PASSWORD,
    }
    expect(KafkaConsumer(bootstrap_servers=BROKER, api_version=version, **scram).topics(), {"ann.orders"})
operator = admin(**login_of(ADMIN, "SCRAM-SHA-512"))
credential = ScramCredentialInfo(ScramMechanism.SCRAM_SHA_512, 5000)
result(operator.alter_user_scram_credentials([UserScramCredentialUpsertion("bob", credential, b"bob's")]))
expect(
    [info.iterations for info in result(operator.describe_user_scram_credentials(["bob"])).scram_credential_infos],
    [5000],
)
expect([can_log_in("bob", mechanism, "bob's") for mechanism in ["SCRAM-SHA-512", "SCRAM-SHA-256"]], [True, False])
fails(
    lambda: result(client.alter_user_scram_credentials([UserScramCredentialUpsertion(ADMIN, credential, b"mine")])),
    "CLUSTER_AUTHORIZATION_FAILED",
)

# ACLs are the grants of the store.
bob, acl = (
    login_of("bob", "SCRAM-SHA-512", "bob's"),
    AclBinding("topic", "ann.", "prefixed", "User:bob", "*", "write", "allow"),
)
fails(lambda: result(client.create_acls([acl])), "CLUSTER_AUTHORIZATION_FAILED")
result(operator.create_acls([acl]))
produce("ann.orders", [{"value": b"two"}], **bob)
found = operator.describe_acls(AclBindingFilter("topic", "ann.orders", "match", None, None, "write", "any")).result(20)
expect(sorted((one.principal, one.name) for one in found), [("User:ann", "ann."), ("User:bob", "ann.")])


def may_insert():
    host, port = address("postgresql")
    with psycopg.connect(
        host=host, port=port, user="ann", password=PASSWORD, dbname="postgres", autocommit=True
    ) as database:
        try:
            return database.execute("""INSERT INTO kafka."ann.orders" VALUES ('k', 'v')""").rowcount == 1
        except psycopg.errors.InsufficientPrivilege:
            return False


ANYTHING = AclBindingFilter("any", "ann.orders", "literal", None, None, "any", "any")
for principal, host, kind, operation, is_ann_allowed in [
    ("User:ann", "*", "deny", "write", False),
    ("User:*", "127.0.0.1", "deny", "all", False),
    ("User:ann", "10.0.0.1", "deny", "write", True),
]:
    listed = AclBinding("topic", "ann.orders", "literal", principal, host, operation, kind)
    fails(lambda: result(client.create_acls([listed])), "CLUSTER_AUTHORIZATION_FAILED")
    result(operator.create_acls([listed]))
    expect(
        errors(ann.call("Produce", 9, **requests("ann.orders", b"", "")["Produce"])), set() if is_ann_allowed else {29}
    )
    expect(may_insert(), is_ann_allowed)
    expect(errors(ann.call("Metadata", 12, Topics=[{"Name": "ann.orders"}])), {29} if operation == "all" else set())
    expect(errors(root.call("Produce", 9, **requests("ann.orders", b"", "")["Produce"])), set())
    expect({(one.principal, one.host) for one in result(operator.delete_acls([ANYTHING]))}, {(principal, host)})
# The numbers of READ and DESCRIBE are 3 and 8.
for principal, host, operations in [
    ("User:*", "*", 264),
    ("User:ann", "127.0.0.1", 264),
    ("User:ann", "10.0.0.1", None),
    ("User:later", "*", None),
]:
    listed = AclBinding("topic", "secret", "literal", principal, host, "read", "allow")
    result(operator.create_acls([listed]))
    [seen] = ann.call("Metadata", 12, Topics=[{"Name": "secret"}], IncludeTopicAuthorizedOperations=True)["Topics"]
    expect(None if errors(seen) else seen["TopicAuthorizedOperations"] & 511, operations, principal)
    if principal == "User:later":
        result(
            operator.alter_user_scram_credentials(
                [UserScramCredentialUpsertion("later", ScramCredentialInfo(ScramMechanism.SCRAM_SHA_256, 4096), b"x")]
            )
        )
        expect(
            list(
                admin(**login_of("later", "SCRAM-SHA-256", "x")).list_topics("secret", 20).topics["secret"].partitions
            ),
            [0],
        )
    expect(
        result(operator.delete_acls([AclBindingFilter("topic", "secret", "literal", None, None, "any", "any")])),
        [listed],
    )
fails(
    lambda: result(operator.create_acls([AclBinding("topic", "*", "literal", "User:bob", "a host", "read", "allow")])),
    "INVALID_REQUEST",
)
expect(result(operator.delete_acls([AclBindingFilter("any", None, "any", "User:bob", None, "any", "any")])), [acl])
fails(lambda: produce("ann.orders", [{"value": b"three"}], **bob), "TOPIC_AUTHORIZATION_FAILED")
result(operator.alter_user_scram_credentials([UserScramCredentialDeletion("bob", ScramMechanism.SCRAM_SHA_512)]))
assert not can_log_in("bob", "SCRAM-SHA-512", "bob's")

# Kafka's tools know only a part of the password that the store has set. A change by them ends all of it.
MECHANISMS = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"]
result(operator.alter_user_scram_credentials([UserScramCredentialUpsertion("ann", credential, b"new")]))
expect([can_log_in("ann", mechanism) for mechanism in MECHANISMS], [False] * 3)
assert can_log_in("ann", "SCRAM-SHA-512", "new")

say("drop")
wait_for_line("dropped")
expect(ann.send(encode("Metadata", 12)).frame(), None, "the user was dropped")
say("done")
