"""A backup that arrives slowly. Meanwhile, all keys change, and their history is removed. The file must be the same as
that of a backup that arrives at once."""

import io
import pathlib

from helpers.common import expect, say
from helpers.etcd_clients import connect, etcdctl

KEYS = [f"/k/{number:02}" for number in range(50)]
VALUE_BYTES = 100_000

client = connect()
# With a window of fixed size, the server cannot send the whole file before the client reads it.
backup_client = connect(grpc_options=[("grpc.http2.bdp_probe", 0)])


def change_all(letter):
    """Sets all keys, and waits until their previous versions are removed."""
    for key in KEYS:
        revision = client.put(key, letter * VALUE_BYTES).header.revision
    client.compact(revision, physical=True)


class SlowFile(io.BytesIO):
    """A file that accepts its first part only after all keys have changed."""

    def write(self, part):
        if self.tell() == 0:
            change_all("b")
        return super().write(part)


change_all("a")
client.lease(600)
etcdctl("snapshot save quick.db")
slow = SlowFile()
backup_client.snapshot(slow)
expect(client.get(KEYS[0])[0][:1], b"b")
expect(slow.getvalue() == pathlib.Path("quick.db").read_bytes(), True, "both files are equal")
say("done")
