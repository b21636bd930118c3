"""Stores items as files, with the package `hdfs`."""

import uuid

import hdfs
import requests

from probes import MARKER, TIMEOUT_S, BalancedProbe, bucket_name


class Client(hdfs.Client):
    """Adds what the package lacks: a login with a password, and `close`."""

    def __init__(self, address, login):
        session = requests.Session()
        session.auth, self.close = login and tuple(login), session.close
        super().__init__(f"http://{address}", root=f"/{bucket_name('webhdfs')}", timeout=TIMEOUT_S, session=session)


class Probe(BalancedProbe):
    unreachable, connect = requests.ConnectionError, Client

    def create(self):
        self.call(lambda client: client.makedirs(MARKER))

    def write(self, number, value):
        def write_and_rename(client):
            # The name brings the beginning of the value into a Raft entry, where `isolation.rs` injects a panic.
            path = f"unfinished/{uuid.uuid4().hex}-{value[:20]}"
            client.write(path, value.encode())
            client.rename(path, f"{MARKER}/{number}")

        self.call(write_and_rename)

    def delete(self, number):
        self.call(lambda client: client.delete(f"{MARKER}/{number}"))

    def read(self):
        def read_item(client):
            with client.read(f"{MARKER}/{name}") as file:
                return file.read().decode()

        for name in self.call(lambda client: client.list(MARKER)):
            yield int(name), self.call(read_item)
