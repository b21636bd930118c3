"""Fills a real Kafka, copies it with MirrorMaker 2, and compares records, configs and the offsets of a group.

    kafka/mirror_maker.py JARS FOLDER TARGET_ADDRESS...

JARS is the folder with Kafka's jars. FOLDER is for the data of Kafka, and for the logs."""

import contextlib
import os
import pathlib
import sys
import time

JARS, FOLDER, TARGET = sys.argv[1], pathlib.Path(sys.argv[2]), ",".join(sys.argv[3:])
# The helpers read these variables when they are imported.
os.environ.update(HOLDFAST_KAFKA=TARGET, HOLDFAST_PROGRAM_LIMIT_S="1700")

from confluent_kafka import KafkaError, Producer, TopicPartition
from confluent_kafka.admin import NewPartitions

from helpers.checks import expect, say, soon
from helpers.kafka_checks import admin, alter, configs_of, consumer, create, produce, result, settings
from helpers.kafka_peer import Peer
from helpers.kafka_topic_configs import DEFAULTS, OTHERS, OWN_DEFAULTS

LIMIT_S = 180
peer = Peer(JARS, FOLDER)
SOURCE = peer.address
# MirrorMaker does not copy these configs.
EXCLUDED = {
    "follower.replication.throttled.replicas",
    "leader.replication.throttled.replicas",
    "message.timestamp.type",
    "min.insync.replicas",
    "unclean.leader.election.enable",
}
TOPICS = {
    "plain": {},
    "permanent": {"retention.ms": -1, "remote.storage.enable": "false"},
    "compacted": {"cleanup.policy": "compact", "compression.zstd.level": 3},
    "defaults": DEFAULTS,
    "others": OTHERS,
}
MIRROR_MAKER = {
    "clusters": "old,new",
    "old.bootstrap.servers": SOURCE,
    "new.bootstrap.servers": TARGET,
    "old->new.enabled": "true",
    "replication.policy.class": "org.apache.kafka.connect.mirror.IdentityReplicationPolicy",
    "old.consumer.isolation.level": "read_committed",
    "new.producer.compression.type": "lz4",
    "sync.group.offsets.enabled": "true",
    "offset.lag.max": 0,
    "new.offset.flush.interval.ms": 1000,
    **{
        f"{topic}replication.factor": -1
        for topic in [
            "",
            "checkpoints.topic.",
            "heartbeats.topic.",
            "offset-syncs.topic.",
            "offset.storage.",
            "status.storage.",
            "config.storage.",
        ]
    },
    **{
        f"{work}.interval.seconds": 2
        for work in ["refresh.topics", "refresh.groups", "sync.topic.configs", "emit.checkpoints", "sync.group.offsets"]
    },
}
source, target = admin(bootstrap_servers=SOURCE), admin()


def partitions(client, topic):
    """Returns the numbers of a topic's partitions. A request for this topic alone could create it."""
    found = client.list_topics(timeout=LIMIT_S).topics.get(topic)
    return sorted(found.partitions) if found else []


def fill(topic):
    """Writes records with every codec, with headers and tombstones, and in an aborted and a committed transaction."""
    now = int(time.time() * 1000)
    for codec in ["none", "gzip", "snappy", "lz4", "zstd"]:
        records = [
            {
                "key": f"{now} {codec} {n}",
                "value": os.urandom(n) if n % 10 else None,
                "timestamp": now - n,
                "headers": {"n": str(n)},
            }
            for n in range(200)
        ]
        produce(topic, records, bootstrap_servers=SOURCE, compression_type=codec)
    producer = Producer(settings(bootstrap_servers=SOURCE, transactional_id="filler"))
    producer.init_transactions(LIMIT_S)
    for end in (producer.abort_transaction, producer.commit_transaction):
        producer.begin_transaction()
        for partition in partitions(source, topic):
            producer.produce(topic, end.__name__, str(now), partition)
        producer.flush()
        end(LIMIT_S)


def read(address, topic):
    """Returns the committed messages of each partition of a topic."""
    found = {partition: [] for partition in partitions(source, topic)}
    reader = consumer("comparison", bootstrap_servers=address, enable_partition_eof=True, fetch_wait_max_ms=50)
    reader.assign([TopicPartition(topic, partition, 0) for partition in found])
    unfinished = set(found)
    while unfinished:
        message = reader.poll(LIMIT_S)
        if message.error():
            expect(message.error().code(), KafkaError._PARTITION_EOF)
            unfinished.discard(message.partition())
        else:
            found[message.partition()].append(message)
    reader.close()
    return found


def contents(address, topic):
    messages = sum(read(address, topic).values(), [])
    return [(m.partition(), m.key(), m.value(), m.headers(), m.timestamp()[1]) for m in messages]


def become_equal(what, probe, wanted):
    with contextlib.suppress(AssertionError):
        soon(what, lambda: time.sleep(0.5) or probe() == wanted, LIMIT_S)
    expect(probe(), wanted, what)


def compare(topic):
    become_equal(f"partitions of {topic}", lambda: partitions(target, topic), partitions(source, topic))
    configs = configs_of(source, topic) | {
        name: value for name, value in OWN_DEFAULTS.items() if name not in TOPICS[topic]
    }
    configs = {(name, value) for name, value in configs.items() if name not in EXCLUDED}
    become_equal(f"configs that {topic} lacks", lambda: configs - configs_of(target, topic).items(), set())
    records = contents(SOURCE, topic)
    become_equal(f"records of {topic}", lambda: contents(TARGET, topic), records)
    say(
        f"{topic}: {len(records)} records in {len(partitions(target, topic))} partitions and {len(configs)} configs are equal"
    )


def compare_offsets():
    """A group that has read all records must continue after their copies, which have other offsets."""

    def ends(address):
        return [
            TopicPartition(topic, partition, messages[-1].offset() + 1)
            for topic in TOPICS
            for partition, messages in read(address, topic).items()
        ]

    original, copy, wanted = consumer("readers", bootstrap_servers=SOURCE), consumer("readers"), ends(TARGET)
    original.commit(offsets=ends(SOURCE), asynchronous=False)
    become_equal(
        "offsets", lambda: [end.offset for end in copy.committed(wanted, LIMIT_S)], [end.offset for end in wanted]
    )
    say(f"readers: the group continues after the same record in {len(wanted)} partitions")


with peer.broker():
    source.list_topics(timeout=LIMIT_S)
    for name, given in TOPICS.items():
        create(source, name, 3, **given)
        fill(name)
    expect(configs_of(source, "plain"), DEFAULTS, "the defaults of Kafka")
    with peer.java("org.apache.kafka.connect.mirror.MirrorMaker", MIRROR_MAKER, None, "--clusters", "new"):
        for name in TOPICS:
            compare(name)
        compare_offsets()
        say("plain gets other configs, a further partition, and more records")
        alter(source, "plain", {"retention.ms": "-1", "compression.gzip.level": "4"})
        result(source.create_partitions([NewPartitions("plain", 4)]))
        soon("the copy has the partition", lambda: len(partitions(target, "plain")) == 4, LIMIT_S)
        fill("plain")
        compare("plain")
        compare_offsets()
say("done")
