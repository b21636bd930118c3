"""Runs Kafka's command-line tools against a real Kafka and against Holdfast, and compares what they print.

    kafka/tools.py JARS FOLDER TARGET_ADDRESS

JARS is the folder with Kafka's jars. FOLDER is for the data of Kafka, and for the logs. Holdfast must have one node."""

import json
import os
import pathlib
import re
import shlex
import subprocess
import sys

JARS, FOLDER, TARGET = sys.argv[1], pathlib.Path(sys.argv[2]), sys.argv[3]
# The helpers read these variables when they are imported.
os.environ.update(HOLDFAST_KAFKA=TARGET, HOLDFAST_PROGRAM_LIMIT_S="1700")

from confluent_kafka import Producer

from helpers.checks import expect, say
from helpers.kafka_checks import admin, settings
from helpers.kafka_peer import Peer

TOOLS = "org.apache.kafka.tools."
CLASSES = {
    "topics": TOOLS + "TopicCommand",
    "configs": "kafka.admin.ConfigCommand",
    "acls": TOOLS + "AclCommand",
    "console-producer": TOOLS + "ConsoleProducer",
    "console-consumer": TOOLS + "consumer.ConsoleConsumer",
    "consumer-groups": TOOLS + "consumer.group.ConsumerGroupCommand",
    "groups": TOOLS + "GroupsCommand",
    "get-offsets": TOOLS + "GetOffsetShell",
    "log-dirs": TOOLS + "LogDirsCommand",
    "transactions": TOOLS + "TransactionsCommand",
    "metadata-quorum": TOOLS + "MetadataQuorumCommand",
    "leader-election": TOOLS + "LeaderElectionCommand",
    "reassign-partitions": TOOLS + "reassign.ReassignPartitionsCommand",
    "delete-records": TOOLS + "DeleteRecordsCommand",
    "cluster": TOOLS + "ClusterTool",
    "features": TOOLS + "FeatureCommand",
    "broker-api-versions": TOOLS + "BrokerApiVersionsCommand",
    "client-metrics": TOOLS + "ClientMetricsCommand",
    "share-groups": TOOLS + "consumer.group.ShareGroupCommand",
    "streams-groups": TOOLS + "streams.StreamsGroupCommand",
    "consumer-perf-test": TOOLS + "ConsumerPerformance",
    "producer-perf-test": TOOLS + "ProducerPerformance",
    "verifiable-producer": TOOLS + "VerifiableProducer",
    "console-share-consumer": TOOLS + "consumer.ConsoleShareConsumer",
}
FILES = {
    "move.json": {"version": 1, "partitions": [{"topic": "t", "partition": 0, "replicas": [1]}]},
    "topics.json": {"version": 1, "topics": [{"topic": "t"}]},
    "delete.json": {"version": 1, "partitions": [{"topic": "t", "partition": 0, "offset": 1}]},
}
# Each command has the pattern of what must be equal in both outputs. `@` stands for the option with the server's
# address.
ALL = r"(?s).+"
COMMANDS = [
    ("topics @ --create --topic t --partitions 1 --config retention.ms=3600000", ALL),
    ("console-producer @ --topic t", "$"),
    ("console-consumer @ --topic t --group g --from-beginning --max-messages 3", ALL),
    ("topics @ --alter --topic t --partitions 2", "$"),
    ("topics @ --list", r"(?m)^(?!__transaction_state).+"),
    ("topics @ --describe --topic t", r"Partition: .*?Isr: \d+|retention.ms=\d+"),
    ("topics @ --describe --under-replicated-partitions", "(?s).*"),
    ("get-offsets @ --topic t", ALL),
    ("consumer-groups @ --list --state", r"\S+"),
    ("consumer-groups @ --describe --group g", r"\S+"),
    ("consumer-groups @ --describe --group g --state", r"Empty"),
    (
        "console-consumer @ --topic __consumer_offsets --from-beginning --timeout-ms 5000"
        " --formatter org.apache.kafka.tools.consumer.OffsetsMessageFormatter",
        r'"group":"g","topic":"t","partition":0|"offset":3',
    ),
    ("consumer-groups @ --reset-offsets --group g --topic t --to-earliest --execute", r"t\s+0\s+0"),
    ("consumer-groups @ --delete-offsets --group g --topic t:1", r"Successful"),
    ("groups @ --list", r"g\s+Classic\s+consumer"),
    ("configs @ --alter --entity-type topics --entity-name t --add-config retention.bytes=99999", ALL),
    ("configs @ --describe --entity-type topics --entity-name t", r"retention.\w+=\d+ sens"),
    ("configs @ --alter --entity-type groups --entity-name g --add-config consumer.session.timeout.ms=50000", ALL),
    ("configs @ --describe --entity-type groups", r"consumer.session.timeout.ms=\d+ sens"),
    ("configs @ --alter --entity-type brokers --entity-default --add-config leader.replication.throttled.rate=7", ALL),
    ("configs @ --describe --entity-type brokers --entity-default", r"leader\S+ sens"),
    ("configs @ --describe --entity-type brokers --entity-name 1 --all", r"  transaction.max.timeout.ms=\d+"),
    ("configs @ --alter --user ann --add-config SCRAM-SHA-512=[password=secret]", ALL),
    ("configs @ --alter --user ann --add-config producer_byte_rate=1000000", ALL),
    ("configs @ --describe --user ann", ALL),
    (
        "acls @ --add --allow-principal User:later --allow-host 10.0.0.1 --deny-principal User:* --operation Read --topic other",
        r"\(principal.*?\)",
    ),
    ("acls @ --list", r"\(principal.*?\)"),
    ("acls @ --remove --force --topic other", "$"),
    ("log-dirs @ --describe --topic-list t", r'"partition":"t-\d"|"offsetLag":\d+'),
    ("transactions @ list", r"open\s+1|Ongoing"),
    ("transactions @ describe --transactional-id open", r"Ongoing|600000|pending-0"),
    ("transactions @ describe-producers --topic pending --partition 0", r"(?m)\s0\s*$"),
    ("transactions @ find-hanging --broker-id 1", r"\S+"),
    ("transactions @ abort --topic pending --partition 0 --start-offset 0", "$"),
    ("transactions @ forceTerminateTransaction --transactionalId open", "$"),
    ("metadata-quorum @ describe --status", r"LeaderId:\s+\d+|MaxFollowerLag:\s+\d+"),
    ("metadata-quorum @ describe --replication", r"Leader"),
    ("leader-election @ --election-type preferred --topic t --partition 0", ALL),
    ("leader-election @ --election-type preferred --all-topic-partitions", "(?s).*"),
    ("reassign-partitions @ --generate --topics-to-move-json-file topics.json --broker-list 1", r'"replicas":\[\d+\]'),
    ("reassign-partitions @ --execute --reassignment-json-file move.json --throttle 1000000", r"Successfully.*"),
    ("reassign-partitions @ --list", ALL),
    ("reassign-partitions @ --verify --reassignment-json-file move.json", ALL),
    ("reassign-partitions @ --cancel --reassignment-json-file move.json", ALL),
    ("delete-records @ --offset-json-file delete.json", ALL),
    ("cluster cluster-id @", r"Cluster ID"),
    ("cluster list-endpoints @", r"broker"),
    ("features @ describe", r"transaction.version"),
    ("broker-api-versions @", r"Fetch\(1\): \d+ to \d+"),
    ("client-metrics @ --list", "(?s).*"),
    ("configs @ --alter --entity-type groups --entity-name s --add-config share.auto.offset.reset=earliest", ALL),
    ("console-share-consumer @ --topic t --group s --max-messages 2", ALL),
    ("share-groups @ --list", ALL),
    ("share-groups @ --describe --group s --state", r"Empty"),
    ("share-groups @ --reset-offsets --group s --topic t --to-earliest --execute", r"t\s+0\s+\d+"),
    ("share-groups @ --describe --group s", r"t\s+0\s+\d+"),
    ("share-groups @ --delete-offsets --group s --topic t", r"Successful"),
    ("share-groups @ --delete --group s", ALL),
    ("streams-groups @ --list", "(?s).*"),
    ("producer-perf-test @ --topic t --num-records 1000 --record-size 10 --throughput -1", r"1000 records sent"),
    ("consumer-perf-test @ --topic t --num-records 1000", r"data.consumed.in.nMsg"),
    ("verifiable-producer @ --topic t --max-messages 5", r'"acked":5'),
    ("consumer-groups @ --delete --group g", ALL),
    ("topics @ --delete --topic t", "$"),
]
peer = Peer(JARS, FOLDER)


def begin(command, address):
    tool, *arguments = shlex.split(command.replace("@", f"--bootstrap-server {address}"))
    options = ["-XX:TieredStopAtLevel=1", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error"]
    return subprocess.Popen(
        [*peer.command(CLASSES[tool], *options), *arguments],
        cwd=FOLDER,
        text=True,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
    )


def open_transaction(address):
    producer = Producer(settings(bootstrap_servers=address, transactional_id="open", transaction_timeout_ms=600_000))
    producer.init_transactions(60)
    producer.begin_transaction()
    producer.produce("pending", b"v")
    producer.flush(60)
    return producer


for name, content in FILES.items():
    (FOLDER / name).write_text(json.dumps(content))
AUTHORIZER = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
}
with peer.broker(AUTHORIZER):
    admin(bootstrap_servers=peer.address).list_topics(timeout=120)
    producers, different = [open_transaction(address) for address in (peer.address, TARGET)], 0
    for command, pattern in COMMANDS:
        processes = [begin(command, address) for address in (peer.address, TARGET)]
        outputs = [process.communicate("a\nb\nc\n" * ("console-producer" in command), 120) for process in processes]
        kafka, own = [
            (process.returncode, set(re.findall(pattern, output))) for process, (output, _) in zip(processes, outputs)
        ]
        is_equal = kafka == own and kafka[0] == 0 and bool(kafka[1])
        say("same     " if is_equal else "DIFFERENT", "kafka-" + command.replace(" @", ""))
        if not is_equal:
            different += 1
            for name, process, (output, errors) in zip(["Kafka", "Holdfast"], processes, outputs):
                say(f"  {name} ends with {process.returncode}: {output[:600]} {errors[:600]}")
expect(different, 0, "commands with different results")
say("done")
