"""Acts as a member of a share group, request by request. Unlike a real client, it fetches only when the test says
so."""

import struct

from helpers.checks import expect
from helpers.kafka_wire import Codec, Connection, array, find, flexible_request, text

ACCEPT, RELEASE, RENEW = 1, 2, 4


class ShareMember:
    """Reads the first partition of the topic that has the name of the group. Most methods return an error code."""

    def __init__(self, name, wire=None):
        self.name, self.wire, self.epoch = name, wire or Connection(), 0
        [self.topic_id] = find(self.wire.call("Metadata", 12, Topics=[{"Name": name}]), "TopicId")

    def call(self, key, version, body):
        self.response = Codec("Fetch", 12)
        self.response.rest = self.wire.send(flexible_request(key, version, text(self.name) + body)).frame()[9:]
        return self.take_error()

    def take_bytes(self):
        return self.response.take(max(self.response.varint() - 1, 0))

    def take_error(self):
        code, _message = self.response.number(">h"), self.take_bytes()
        return code

    def join(self):
        return self.call(76, 1, text("m") + bytes(5) + array([text(self.name)]))

    def reset(self, offset):
        """Sets the start of the group, and creates the group if necessary."""
        return self.call(91, 0, array([text(self.name) + array([struct.pack(">iqb", 0, offset, 0)]) + b"\0"]))

    def in_session(self, key, before, batches, after=b""):
        """Sends a request for the partition. Returns None if the response does not name the partition."""
        topics = array([self.topic_id + array([bytes(4) + array(batches) + b"\0"]) + b"\0"])
        expect(self.call(key, 2, text("m") + struct.pack(">i", self.epoch) + before + topics + after), 0)
        self.epoch += 1
        _lock_duration, has_topic = self.response.take(4), self.response.varint() > 1
        return self.response.take(21) and self.take_error() if has_topic else None

    def fetch(self):
        """Returns the number of the delivery for each acquired offset, or an error code."""
        code = self.in_session(78, struct.pack(">5i2b", 0, 0, 1 << 20, 100, 100, 0, 0), [], array([]))
        if code != 0:
            return code or {}
        _acknowledged, _leader, _batches = self.take_error(), self.response.take(9), self.take_bytes()
        ranges = [struct.unpack(">qqhx", self.response.take(19)) for _ in range(self.response.varint() - 1)]
        return {offset: delivery for first, last, delivery in ranges for offset in range(first, last + 1)}

    def acknowledge(self, offset, kind=ACCEPT):
        return self.in_session(79, bytes([kind == RENEW]), [struct.pack(">qq3b", offset, offset, 2, kind, 0)])

    def crash(self):
        """Drops the locks. The next fetch opens a new session, which ends the present one."""
        self.epoch = 0
