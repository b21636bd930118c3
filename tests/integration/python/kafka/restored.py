"""Clients keep running while their server is replaced by a fork of its snapshot. They must notice what is lost.

The test saves the snapshot after `save`, and starts the fork on the same address after `restore`."""

from confluent_kafka import KafkaError, KafkaException, Producer, TopicPartition

from helpers.checks import expect, refused, say, soon, wait_for_line
from helpers.kafka_checks import admin, consumer, create, produce, receive, settings
from helpers.kafka_share_member import ShareMember
from helpers.kafka_wire import Connection, batch, errors, find

OUT_OF_ORDER_SEQUENCE, FENCED_LEADER_EPOCH = 45, 74


def write(*values):
    produce("events", [{"value": value} for value in values], enable_idempotence=True)


def read(client, count):
    return [message.value().decode() for message in receive(client, count)]


def assigned(topic, **options):
    client = consumer("unused", **options)
    client.assign([TopicPartition(topic, 0, 0)])
    return client


def transactional(name):
    producer = Producer(settings(transactional_id=name, transaction_timeout_ms=900_000))
    producer.init_transactions(60)
    return producer


def begin(producer, value):
    producer.begin_transaction()
    producer.produce("payments", value)
    expect(producer.flush(60), 0, "records without an answer")


def append(sequence):
    """Sends a batch of an idempotent producer. Returns the error codes."""
    data = [{"Index": 0, "Records": batch([b"v"], 7, 0, sequence)}]
    return errors(Connection().call("Produce", 9, Acks=-1, TopicData=[{"Name": "numbers", "PartitionData": data}]))


def ask(api, version, **partition):
    return Connection().call(api, version, Topics=[{"Topic": "events", "Partitions": [{"Partition": 0, **partition}]}])


def unfinished_jobs():
    member, answers = ShareMember("jobs"), []
    soon("the partition has a leader", lambda: answers.append(member.fetch()) or isinstance(answers[-1], dict), 60)
    return list(answers[-1])


client = admin()
for topic in ["events", "payments", "numbers", "jobs"]:
    create(client, topic)
write("kept 0", "kept 1")
soon("the first batch is stored", lambda: not append(0), 60)
spanning, later = transactional("spanning"), transactional("later")
begin(later, "committed")
later.commit_transaction(60)
begin(spanning, "open")
produce("jobs", [{"value": b"v"}] * 3)
worker = ShareMember("jobs")
expect([worker.reset(0), len(worker.fetch()), worker.acknowledge(1)], [0, 3, 0])
say("save")
wait_for_line("saved")

expect(worker.acknowledge(0), 0)
write("lost 2", "lost 3")
soon("the second batch is stored", lambda: not append(1), 60)
spanning.produce("payments", "lost")
begin(later, "lost")
expect(spanning.flush(60), 0, "records without an answer")
# With this restart, the old cluster reaches the epoch that the fork would get from its first election alone.
say("restart")
wait_for_line("restarted")
write("lost 4")
expect(unfinished_jobs(), [2])
rewinding, strict = assigned("events"), assigned("events", auto_offset_reset="error")
for reader in [rewinding, strict]:
    lost_epoch = receive(reader, 5)[-1].leader_epoch()
for api, version in [("Fetch", 11), ("OffsetForLeaderEpoch", 4)]:
    expect(errors(ask(api, version, CurrentLeaderEpoch=lost_epoch - 1)), {FENCED_LEADER_EPOCH}, api)
say("restore")
wait_for_line("restored")

new = [f"new {offset}" for offset in range(2, 8)]
write(*new)
expect(unfinished_jobs(), [0, 2])
expect(errors(ask("Fetch", 11, CurrentLeaderEpoch=lost_epoch, FetchOffset=5)), {FENCED_LEADER_EPOCH})
expect(find(ask("OffsetForLeaderEpoch", 4, LeaderEpoch=lost_epoch), "EndOffset"), [2])
expect(read(rewinding, len(new)), new, "records after the restore point")
error = refused(lambda: receive(strict, 1), KafkaException, "truncation")
expect(error.args[0].code(), KafkaError._AUTO_OFFSET_RESET)

soon("the gap is noticed", lambda: append(2) == {OUT_OF_ORDER_SEQUENCE}, 60)
for producer in [spanning, later]:
    expect(refused(lambda: producer.commit_transaction(60), KafkaException).args[0].code(), KafkaError._FENCED)
# Nobody uses the id `spanning` again, so only the restoration can have ended its transaction.
successor = transactional("later")
begin(successor, "new")
successor.commit_transaction(60)
expect(read(assigned("payments", isolation_level="read_committed"), 2), ["committed", "new"])
say("done")
