"""Runs one node as a child process, with all protocols on free loopback ports."""

import importlib.metadata
import json
import os
import selectors
import subprocess
import tempfile
import uuid
from pathlib import Path
from typing import NamedTuple

START_LIMIT_S = 60
# If Python dies, the input of this script ends without a line. It then kills the node, and deletes its folder.
WATCHER = 'read line || { kill -9 "$0" 2>/dev/null; sleep 1; rm -rf "$1"; }'


class HoldfastError(Exception):
    """Reports that a node did not start, or that a command failed."""


class Address(NamedTuple):
    """The address of a protocol. `str` gives `HOST:PORT`."""

    host: str
    port: int

    def __str__(self):
        return f"{self.host}:{self.port}"

    @property
    def url(self):
        return f"http://{self}"


def find_binary():
    """Returns the program in the environment variable HOLDFAST_BIN, or else that of this package."""
    if named := os.environ.get("HOLDFAST_BIN"):
        return named
    return next(file for file in importlib.metadata.files("holdfast") if file.name == "holdfast").locate()


def without_listeners(options, names):
    """Yields the options, except each `--listen` for one of these names."""
    words = map(str, options)
    for word in words:
        option = f"{word}={next(words)}" if word == "--listen" else word
        if not any(option.startswith(f"--listen={name}=") for name in names):
            yield option


class Node:
    """A running node with a temporary data directory.

    `options` are those of `holdfast start`, except `--data-dir` and `--in-memory`.
    Each protocol has an attribute with its `Address`, such as `node.kafka`."""

    def __init__(self, *options, _command=("start",)):
        self._binary, self._options, self._process = find_binary(), options, None
        self._folder = tempfile.TemporaryDirectory(prefix="holdfast-")
        self.data_dir, self._log = Path(self._folder.name, "data"), Path(self._folder.name, "log")
        self.addresses = {}
        try:
            self._launch(_command, options)
        except BaseException:
            self.close()
            raise

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    @property
    def postgresql_url(self):
        return f"postgresql://postgres@{self.postgresql}/postgres"

    @property
    def environment(self):
        """The environment variables that direct libpq and the clients of AWS and Google to this node."""
        return {
            "PGHOST": self.postgresql.host,
            "PGPORT": str(self.postgresql.port),
            "PGUSER": "postgres",
            "PGDATABASE": "postgres",
            "AWS_ENDPOINT_URL_S3": self.s3.url,
            "AWS_ACCESS_KEY_ID": "holdfast",
            "AWS_SECRET_ACCESS_KEY": "holdfast",
            "SPANNER_EMULATOR_HOST": str(self.spanner),
            "STORAGE_EMULATOR_HOST": self.gcs.url,
        }

    @property
    def log(self):
        return self._log.read_text(encoding="utf-8", errors="replace")

    def run(self, *arguments):
        """Runs a command such as `holdfast status` for this node, and returns its JSON output as a dict."""
        command = [self._binary, *arguments, "--json", "--data-dir", self.data_dir]
        done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, encoding="utf-8", check=False)
        if done.returncode != 0:
            raise HoldfastError(done.stderr.strip() or done.stdout)
        return json.loads(done.stdout)

    def fork(self):
        """Starts an independent node with the options and the current data of this one."""
        name = uuid.uuid4().hex
        self.run("snapshot", "save", name)
        try:
            return Node(*self._options, _command=("snapshot", "fork", name, "--from", self.data_dir))
        finally:
            self.run("snapshot", "delete", name)

    def kill(self):
        """Ends the process as a crash would. The data stays."""
        if self._process:
            self._watcher.communicate(b"\n")
            with self._process:
                self._process.kill()
            self._process = None

    def restart(self):
        """Kills the node if it runs, and starts it again on the same ports."""
        self.kill()
        listeners = [f"--listen={name}={address}" for name, address in self.addresses.items()]
        self._launch(["start"], [*listeners, *without_listeners(self._options, self.addresses)])

    def close(self):
        """Kills the node, and deletes its data."""
        self.kill()
        self._folder.cleanup()

    def _launch(self, command, options):
        command = [self._binary, *command, "--json", "--data-dir", self.data_dir, "--listen=all=127.0.0.1:0", *options]
        # A token in the environment belongs to another cluster.
        variables = {name: value for name, value in os.environ.items() if name != "HOLDFAST_TOKEN"}
        with self._log.open("ab") as log:
            self._process = subprocess.Popen(
                command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=log, env=variables
            )
        # In its own session, the watcher survives a signal to Python's process group.
        self._watcher = subprocess.Popen(
            ["/bin/sh", "-c", WATCHER, str(self._process.pid), self._folder.name],
            stdin=subprocess.PIPE,
            start_new_session=True,
        )
        with selectors.DefaultSelector() as selector:
            selector.register(self._process.stdout, selectors.EVENT_READ)
            if not selector.select(START_LIMIT_S):
                raise HoldfastError(f"the node is not ready after {START_LIMIT_S} s\n{self.log}")
        report = json.loads(self._process.stdout.readline() or "{}")
        if "listeners" not in report:
            raise HoldfastError(report.get("error") or self.log)
        for name, text in report["listeners"].items():
            host, port = text.rsplit(":", 1)
            self.addresses[name] = Address(host, int(port))
        vars(self).update(self.addresses)
