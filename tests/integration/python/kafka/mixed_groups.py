"""Moves a busy group from the classic protocol to the consumer protocol and back, one member at a time.

The argument is the strategy of the classic members. No partition may have two members, and each record must come
once."""

import sys
import threading

from confluent_kafka import ConsumerGroupState, Producer

from helpers.checks import expect, say, soon
from helpers.kafka_checks import admin, consumer, create, result, settings

STRATEGY, PARTITIONS = sys.argv[1], 6
owners, seen, problems = {}, [], []


class Member(threading.Thread):
    """Consumes, and commits before it gives up a partition."""

    def __init__(self, protocol):
        super().__init__(daemon=True)
        classic = {"partition_assignment_strategy": STRATEGY} if protocol == "classic" else {}
        self.client = consumer(STRATEGY, protocol=protocol, enable_auto_commit=True, **classic)
        self.is_stopped = False
        self.start()

    def assign(self, _, partitions):
        problems.extend(
            f"two members have {own.partition}" for own in partitions if owners.setdefault(own.partition, self) != self
        )

    def revoke(self, _, partitions):
        for own in partitions:
            del owners[own.partition]

    def run(self):
        lost = lambda _, partitions: problems.append(f"{partitions} are lost")
        self.client.subscribe(["work"], on_assign=self.assign, on_revoke=self.revoke, on_lost=lost)
        while not self.is_stopped:
            for message in self.client.consume(100, 0.02):
                problems.append(message.error()) if message.error() else seen.append(int(message.value()))
        self.client.close()

    def stop(self):
        self.is_stopped = True
        self.join()


def settle(protocol):
    """Waits until all members have equal shares, and have consumed further records."""
    global produced

    def is_settled():
        expect(problems, [])
        described, counts = result(client.describe_consumer_groups([STRATEGY])), list(owners.values()).count
        is_stable = (described.state, described.type.name.lower()) == (ConsumerGroupState.STABLE, protocol)
        return is_stable and all(counts(member) == PARTITIONS // len(members) for member in members)

    soon(f"the group has the protocol {protocol}", is_settled, 60)
    for number in range(produced, produced + 60):
        producer.produce("work", b"%d" % number, partition=number % PARTITIONS)
    produced += 60
    producer.flush(30)
    soon("the records arrive", lambda: len(seen) >= produced, 30)


client, producer, produced = admin(), Producer(settings()), 0
create(client, "work", PARTITIONS)
members = [Member("classic"), Member("classic")]
settle("classic")
for joining, protocol_afterwards in [
    ("consumer", "consumer"),
    ("consumer", "consumer"),
    ("classic", "consumer"),
    ("classic", "classic"),
]:
    members.append(Member(joining))
    settle("consumer")
    members.pop(0).stop()
    settle(protocol_afterwards)
expect(result(client.describe_consumer_groups([STRATEGY])).partition_assignor, STRATEGY)
expect(sorted(seen), list(range(produced)), "each record comes once")
for member in members:
    member.stop()
say("done")
