"""Lists the configs of topics in Kafka 4.3. kafka/mirror_maker.py checks the names and defaults against Kafka
itself."""

UNLIMITED = 2**63 - 1
# Each config has Kafka's default, another valid value, and an invalid one.
CONFIGS = {
    "cleanup.policy": ("delete", "compact,delete", "shrink"),
    "compression.gzip.level": (-1, 9, 0),
    "compression.lz4.level": (9, 17, 18),
    "compression.type": ("producer", "zstd", "zip"),
    "compression.zstd.level": (3, -5, 23),
    "delete.retention.ms": (86_400_000, 5_000_000, -1),
    "file.delete.delay.ms": (60_000, 1, -1),
    "flush.messages": (UNLIMITED, 1000, 0),
    "flush.ms": (UNLIMITED, 1000, -1),
    "follower.replication.throttled.replicas": ("", "*", "0:1,*"),
    "index.interval.bytes": (4096, 100, -1),
    "leader.replication.throttled.replicas": ("", "0:1,1:1", "1"),
    "local.retention.bytes": (-2, 1, -3),
    "local.retention.ms": (-2, 1, -3),
    "max.compaction.lag.ms": (UNLIMITED, 9_000_000, 0),
    "max.message.bytes": (1_048_588, 2**31 - 1, 2**31),
    "message.timestamp.after.max.ms": (3_600_000, 60_000, -1),
    "message.timestamp.before.max.ms": (UNLIMITED, 86_400_000, -1),
    "message.timestamp.type": ("CreateTime", "LogAppendTime", "Now"),
    "min.cleanable.dirty.ratio": (0.5, 0.25, 2),
    "min.compaction.lag.ms": (0, 8_000_000, -1),
    "min.insync.replicas": (1, 1, 0),
    "preallocate": ("false", "true", "no"),
    "remote.log.copy.disable": ("false", "true", "no"),
    "remote.log.delete.on.disable": ("false", "true", "no"),
    "remote.storage.enable": ("false", "false", "true"),
    "retention.bytes": (-1, -2, "all"),
    "retention.ms": (604_800_000, -1, -2),
    "segment.bytes": (1 << 30, 1 << 22, 0),
    "segment.index.bytes": (10 << 20, 1 << 20, 3),
    "segment.jitter.ms": (0, 10, -1),
    "segment.ms": (604_800_000, 7_000_000, 0),
    "unclean.leader.election.enable": ("false", "true", "no"),
}
DEFAULTS, OTHERS, INVALID = ({name: str(values[column]) for name, values in CONFIGS.items()} for column in range(3))
# Holdfast shows these defaults instead, because it syncs every batch.
OWN_DEFAULTS = {"flush.messages": "1", "flush.ms": "0"}
