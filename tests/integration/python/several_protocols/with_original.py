"""Runs a command beside a new Kafka, HDFS or emulator of Spanner, whose addresses it gets in `GOLDEN_PEER_*`.

The arguments are the protocol, the original's jars or program, a folder for its data, and the command."""

import contextlib
import os
import signal
import socket
import subprocess
import sys
from pathlib import Path

from helpers.checks import free_port, soon
from helpers.kafka_peer import Peer

PROTOCOL, INSTALLED, FOLDER, *COMMAND = sys.argv[1:]


def kafka(_):
    peer = Peer(INSTALLED, Path(FOLDER))
    # The records of the transcripts are old.
    with peer.broker({"log.retention.ms": -1, "log.roll.ms": 1 << 60, "group.initial.rebalance.delay.ms": 0}):
        yield {"KAFKA": peer.address}


def hdfs(log):
    # This makes the user of the transcripts the superuser.
    os.environ["HADOOP_USER_NAME"] = "ann"
    command = ["java", "-cp", f"{INSTALLED}/*", Path(__file__).parents[2] / "java/HdfsPeer.java", "1", f"{FOLDER}/hdfs"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True) as peer:
        yield {name: peer.stdout.readline().strip().removeprefix("hdfs://") for name in ["HDFS", "WEBHDFS"]}


def spanner(log):
    port = free_port()
    command = [INSTALLED, "--hostname=127.0.0.1", f"--http_port={port}", f"--grpc_port={free_port()}"]
    with subprocess.Popen(command, stdout=log, stderr=log, start_new_session=True) as gateway:
        try:
            yield {"SPANNER": f"127.0.0.1:{port}"}
        finally:
            os.killpg(gateway.pid, signal.SIGKILL)


def is_listening(address):
    host, port = address.split(":")
    with socket.socket() as probe:
        return probe.connect_ex((host, int(port))) == 0


original = contextlib.contextmanager({"kafka": kafka, "hdfs": hdfs, "spanner": spanner}[PROTOCOL])
with open(f"{FOLDER}/original.log", "w") as log, original(log) as addresses:
    soon("the original listens", lambda: all(map(is_listening, addresses.values())))
    os.environ.update({f"GOLDEN_PEER_{name}": address for name, address in addresses.items()})
    sys.exit(subprocess.run(COMMAND).returncode)
