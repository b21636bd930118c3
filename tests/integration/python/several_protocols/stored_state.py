"""Stores the kinds of state that the probes lack, for the archives of releases. The argument is `store` or `check`.

The checks must pass on each archive that was ever recorded. So never change a `store` method: add a new class."""

import os
import sys

import etcd3
import psycopg
from cassandra import ConsistencyLevel
from confluent_kafka import Producer, TopicPartition
from kazoo.client import KazooClient
from kazoo.security import make_digest_acl

from helpers import kafka_checks, s3_checks
from helpers.checks import expect
from probes import cql, patiently, split

TEN_YEARS_S = 10 * 365 * 86_400
COMMITTED = {"classic": [(3, "first"), (1, "second")], "consumer": [(2, "third"), (4, "fourth")]}
PART = s3_checks.data(1, 20_000)
ACL = make_digest_acl("ann", "secret", all=True)


def address(protocol):
    return os.environ[f"HOLDFAST_{protocol.upper()}"]


class Groups:
    """Offsets of a group of each protocol, and the state of a transactional producer."""

    def store(self):
        kafka_checks.create(kafka_checks.admin(), "stored", 2)
        producer = Producer(kafka_checks.settings(transactional_id="stored"))
        producer.init_transactions()
        for value, end in ("aborted", producer.abort_transaction), ("committed", producer.commit_transaction):
            producer.begin_transaction()
            for number in range(4):
                producer.produce("stored", value, partition=number % 2)
            producer.flush()
            end()
        for protocol, offsets in COMMITTED.items():
            member = kafka_checks.consumer(protocol, protocol=protocol)
            member.subscribe(["stored"])
            kafka_checks.receive(member, 4)
            positions = [TopicPartition("stored", number, *offset) for number, offset in enumerate(offsets)]
            member.commit(offsets=positions, asynchronous=False)
            member.close()

    def check(self):
        for protocol, offsets in COMMITTED.items():
            member = kafka_checks.consumer(protocol, protocol=protocol)
            stored = patiently(lambda: member.committed([TopicPartition("stored", number) for number in (0, 1)], 10))
            expect([(position.offset, position.metadata) for position in stored], offsets, protocol)
            member.assign([TopicPartition("stored", number, 0) for number in (0, 1)])
            expect([record.value() for record in kafka_checks.receive(member, 4)], [b"committed"] * 4)
            member.close()


class Paxos:
    """States of acceptors, counters, and the entries of an index."""

    def __init__(self):
        self.session = patiently(lambda: cql.Probe([address("cql")], None)).session
        self.session.cluster.profile_manager.default.consistency_level = ConsistencyLevel.QUORUM

    def store(self):
        execute = self.session.execute
        execute("CREATE KEYSPACE stored WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
        execute("CREATE TABLE stored.owners (id int PRIMARY KEY, owner text)")
        execute("CREATE INDEX ON stored.owners (owner)")
        execute("CREATE TABLE stored.visits (id int PRIMARY KEY, visits counter)")
        for number in range(3):
            assert execute(f"INSERT INTO stored.owners (id, owner) VALUES ({number}, 'ann') IF NOT EXISTS").was_applied
            execute(f"UPDATE stored.visits SET visits = visits + {number + 1} WHERE id = 0")
        assert execute("UPDATE stored.owners SET owner = 'bob' WHERE id = 1 IF owner = 'ann'").was_applied
        assert execute("DELETE FROM stored.owners WHERE id = 2 IF EXISTS").was_applied

    def check(self):
        rows = lambda text: [tuple(row) for row in patiently(lambda: self.session.execute(text))]
        # A statement whose condition fails returns the current value, which shows what the acceptors have decided.
        decided = [rows(f"DELETE FROM stored.owners WHERE id = {number} IF owner = 'nobody'") for number in range(3)]
        expect(decided, [[(False, "ann")], [(False, "bob")], [(False,)]])
        expect(rows("SELECT id FROM stored.owners WHERE owner = 'bob'"), [(1,)])
        expect(rows("SELECT visits FROM stored.visits"), [(6,)])
        expect(rows("UPDATE stored.owners SET owner = 'cy' WHERE id = 1 IF owner = 'bob'"), [(True,)])


class Ranges:
    """A table in three ranges, with an index and a sequence."""

    def __init__(self):
        host, port = split(address("postgresql"))
        self.db = psycopg.connect(host=host, port=port, user="postgres", autocommit=True)

    def store(self):
        self.db.execute("CREATE TABLE stored (id serial PRIMARY KEY, square int UNIQUE)")
        self.db.execute("INSERT INTO stored (square) SELECT n * n FROM generate_series(1, 30) n")
        self.db.execute("ALTER TABLE stored SPLIT AT VALUES (10), (20)")
        self.db.execute("DELETE FROM stored WHERE id % 10 = 5")
        self.ranges()

    def ranges(self):
        assert len(self.db.execute("SHOW RANGES").fetchall()) >= 3

    def check(self):
        self.ranges()
        rows = [(number, number * number) for number in range(1, 31) if number % 10 != 5]
        expect(self.db.execute("SELECT * FROM stored ORDER BY id").fetchall(), rows)
        expect(self.db.execute("SELECT id FROM stored WHERE square = 441").fetchall(), [(21,)])
        assert self.db.execute("INSERT INTO stored (square) VALUES (0) RETURNING id").fetchone()[0] > 30


class Objects:
    """Versions of an object, and an unfinished upload."""

    def __init__(self):
        self.s3, self.upload = s3_checks.client(), {"Bucket": "stored", "Key": "unfinished"}

    def store(self):
        self.s3.create_bucket(Bucket="stored")
        self.s3.put_bucket_versioning(Bucket="stored", VersioningConfiguration={"Status": "Enabled"})
        for body in "old", "new":
            self.s3.put_object(Bucket="stored", Key="deleted", Body=body)
        self.s3.delete_object(Bucket="stored", Key="deleted")
        upload_id = self.s3.create_multipart_upload(**self.upload)["UploadId"]
        self.s3.upload_part(**self.upload, UploadId=upload_id, PartNumber=1, Body=PART)

    def check(self):
        listed = patiently(lambda: self.s3.list_object_versions(Bucket="stored"))
        bodies = [s3_checks.read(self.s3, "stored", "deleted", VersionId=it["VersionId"]) for it in listed["Versions"]]
        expect((bodies, len(listed["DeleteMarkers"])), ([b"new", b"old"], 1))
        (unfinished,) = self.s3.list_multipart_uploads(Bucket="stored")["Uploads"]
        upload = self.upload | {"UploadId": unfinished["UploadId"]}
        parts = [
            {name: part[name] for name in ("PartNumber", "ETag")} for part in self.s3.list_parts(**upload)["Parts"]
        ]
        self.s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
        expect(patiently(lambda: s3_checks.read(self.s3, "stored", "unfinished")), PART)


class Coordination:
    """A key of etcd with its lease and its version, and a znode with its ACL and its counter of children."""

    def __init__(self):
        self.etcd, self.zookeeper = etcd3.client(*split(address("etcd"))), KazooClient(address("zookeeper"))
        self.zookeeper.start(60)
        self.zookeeper.add_auth("digest", "ann:secret")

    def store(self):
        lease = self.etcd.lease(TEN_YEARS_S, lease_id=4711)
        for value in "old", "new":
            self.etcd.put("/stored", value, lease)
        self.zookeeper.create("/stored", b"parent", [ACL])
        self.zookeeper.create("/stored/child-", sequence=True)

    def check(self):
        value, key = patiently(lambda: self.etcd.get("/stored"))
        expect((value, key.version, key.lease_id), (b"new", 2, 4711))
        expect((self.zookeeper.get("/stored")[0], self.zookeeper.get_acls("/stored")[0]), (b"parent", [ACL]))
        expect(self.zookeeper.create("/stored/child-", sequence=True), "/stored/child-0000000001")


for kind in Groups, Paxos, Ranges, Objects, Coordination:
    getattr(kind(), sys.argv[1])()
