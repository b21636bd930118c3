"""Reads leaders, disks and records through the first of three nodes, and its advice after the third one was killed."""

from confluent_kafka.admin import NewTopic

from helpers import kafka_checks
from helpers.checks import expect, expect_in, say, soon, wait_for_line
from helpers.http_checks import Api

api, brokers = Api(), kafka_checks.admin()
for name, nodes in [("followed", [2, 1, 3]), ("elsewhere", [2])]:
    kafka_checks.result(brokers.create_topics([NewTopic(name, 1, replica_assignment=[nodes])]))
    kafka_checks.produce(name, [{"value": name}])
soon("the follower has the record", lambda: api.cells("kafka", "topics", "followed")[0][2:] == ["0", "1"])
expect(api.cells("kafka", "topics", "followed", "0")[0][3], "followed")
expect(api.cells("kafka", "topics", "elsewhere")[0][2:], [None, None])
expect_in(api.get("/data/kafka", 503, path=["topics", "elsewhere", "0"])["error"], "the console of node 2")

groups = len(api.get("/groups")["groups"]) + 2
soon("each group has one leader", lambda: sum(node["leaders"] for node in api.get("/status")["nodes"]) == groups)
soon(
    "three disks",
    lambda: sum(0 < it["disk"]["free_bytes"] < it["disk"]["total_bytes"] for it in api.get("/status")["nodes"]) == 3,
)
say("ready")
wait_for_line("killed")
soon("the advice", lambda: "start node 3" in "".join(api.get("/status")["advice"]), 60)
soon("the node is down", lambda: not api.get("/nodes")["nodes"][2]["alive"])
say("done")
