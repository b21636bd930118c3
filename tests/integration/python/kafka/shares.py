"""The user `ann` fills her share of the memory in each possible way. Another user must not notice.

The arguments are this other user and the password of both."""

import sys

from helpers.checks import expect, say, soon
from helpers.kafka_wire import Connection, batch, encode, errors, find, join

OTHER, PASSWORD = sys.argv[1:]
COORDINATOR_NOT_AVAILABLE, INVALID_COMMIT_OFFSET_SIZE, POLICY_VIOLATION = 15, 28, 44
ann, other = Connection(), Connection()
expect((ann.log_in("ann", PASSWORD), other.log_in(OTHER, PASSWORD)), (set(), set()))
ann.call("CreateTopics", 7, Topics=[{"Name": "t", "NumPartitions": 10, "ReplicationFactor": 1}])


def commit(wire, group):
    partitions = [{"PartitionIndex": index, "CommittedMetadata": "m" * 4096} for index in range(10)]
    return wire.call("OffsetCommit", 8, GroupId=group, Topics=[{"Name": "t", "Partitions": partitions}])


def join_for_long(wire, group):
    protocols = [{"Name": "p", "Metadata": bytes(40_000)}]
    return wire.call("JoinGroup", 3, **{**join(group), "SessionTimeoutMs": 1_800_000, "Protocols": protocols})


def init_transaction(wire, name):
    return wire.call("InitProducerId", 5, TransactionalId=name.ljust(30_000), TransactionTimeoutMs=9000)


def produce(wire, name):
    data = [{"Index": index, "Records": batch([b"v"], int(name.encode().hex()[-12:], 16), 0, 0)} for index in range(10)]
    return wire.call("Produce", 9, Acks=-1, TopicData=[{"Name": "t", "PartitionData": data}])


def fill(request, refusal):
    """Repeats a request of `ann` with new names until it is refused. Returns the accepted names with their
    responses."""
    accepted = {}
    while not errors(response := request(ann, name := f"ann-{len(accepted)}")):
        accepted[name] = response
        assert len(accepted) < 50, f"{request.__name__} has no limit"
    expect((errors(response), len(accepted) > 5), ({refusal}, True), request.__name__)
    expect(errors(request(other, f"other-{request.__name__}")), set(), request.__name__)
    return accepted


groups = fill(commit, INVALID_COMMIT_OFFSET_SIZE)
expect(errors(commit(ann, "ann-0")), set(), "a commit that needs no further memory")
expect(errors(ann.call("DeleteGroups", 2, GroupsNames=list(groups))), set())
for group, joined in fill(join_for_long, COORDINATOR_NOT_AVAILABLE).items():
    expect(errors(ann.call("LeaveGroup", 2, GroupId=group, MemberId=joined["MemberId"])), set())
soon("the memory of the members has returned", lambda: not errors(init_transaction(ann, "first")))
fill(init_transaction, COORDINATOR_NOT_AVAILABLE)
fill(produce, POLICY_VIOLATION)

# A refusal neither repeats a long name, nor has a message for each partition.
refused = encode("Produce", 9, Acks=-1, TopicData=[{"Name": "t", "PartitionData": [{}] * 5000}])
response = other.send(refused).receive("Produce", 9)
expect((len(find(response, "ErrorCode")), len(list(filter(None, find(response, "ErrorMessage"))))), (5000, 100))
say("done")
