"""Stores items as files, with hdfs-native."""

import queue
import threading
import uuid

from helpers import hdfs_checks
from probes import MARKER, TIMEOUT_S

# The name of a bucket cannot contain an underscore.
BUCKET = "hdfs-" + MARKER.replace("_", "-")
ITEMS, UNFINISHED = f"/{BUCKET}/{MARKER}", f"/{BUCKET}/unfinished"


class Probe:
    # One write needs five answers in a row: create, add a block, send its data, complete, rename.
    LIMIT_FACTOR = 2

    def __init__(self, addresses, login):
        self.addresses, self.login = list(addresses), login
        self.hdfs = hdfs_checks.client(self.addresses, login)

    def call(self, operation):
        """Runs an operation in a thread, because hdfs-native has no time limits. Tries another node after an error."""

        def run(hdfs):
            try:
                outcome.put((operation(hdfs), None))
            except BaseException as error:
                # The error itself refers to the open file. Closing that file could block the thread that frees it.
                outcome.put((None, repr(error)))

        outcome = queue.SimpleQueue()
        threading.Thread(target=run, args=(self.hdfs,), daemon=True).start()
        try:
            result, failure = outcome.get(timeout=TIMEOUT_S)
        except queue.Empty:
            failure = f"no answer within {TIMEOUT_S} s"
        if failure:
            self.addresses = self.addresses[1:] + self.addresses[:1]
            self.hdfs = hdfs_checks.client(self.addresses, self.login)
            raise OSError(failure)
        return result

    def create(self):
        self.call(lambda hdfs: hdfs.mkdirs(ITEMS, create_parent=True))

    def write(self, number, value):
        def write_and_rename(hdfs):
            # The name brings the beginning of the value into a Raft entry, where `isolation.rs` injects a panic.
            path = f"{UNFINISHED}/{uuid.uuid4().hex}-{value[:20]}"
            hdfs_checks.write(hdfs, path, value.encode())
            hdfs.rename(path, f"{ITEMS}/{number}", overwrite=True)

        self.call(write_and_rename)

    def delete(self, number):
        self.call(lambda hdfs: hdfs.delete(f"{ITEMS}/{number}"))

    def store_and_drop(self, value):
        for size in 100, len(value):
            hdfs_checks.write(self.hdfs, f"/{BUCKET}/dropped/{value[:100]}/{size}", value[:size].encode())
        yield
        self.hdfs.delete(f"/{BUCKET}/dropped", recursive=True)

    def read(self):
        for name in self.call(lambda hdfs: hdfs_checks.names(hdfs, ITEMS)):
            yield int(name), self.call(lambda hdfs: hdfs_checks.read(hdfs, f"{ITEMS}/{name}")).decode()

    def close(self):
        self.hdfs = None
