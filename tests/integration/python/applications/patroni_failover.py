"""Kills the leader of two PostgreSQL servers, for which Patroni elects another one in a server that speaks etcd v3.

    applications/patroni_failover.py POSTGRESQL FOLDER ETCD_ADDRESS...

POSTGRESQL is the folder with the programs of PostgreSQL. FOLDER is for the data and the logs. `cargo xtask application
patroni` installs Patroni, and starts this program in the same Python environment."""

import contextlib
import json
import os
import pathlib
import pwd
import signal
import subprocess
import sys
import time
import urllib.request

import psycopg2

from helpers.checks import change_cluster, expect, free_port, say, soon

TTL_S, LOOP_WAIT_S, RETRY_TIMEOUT_S = 20, 2, 5
# Time in which PostgreSQL itself becomes a leader, on a busy machine.
PROMOTION_S = 10
# Time limit for a new or restarted server.
START_LIMIT_S = 180
# Every role may log in without a password from this machine.
ACCESS = ["host all all 127.0.0.1/32 trust", "host replication all 127.0.0.1/32 trust"]


def unprivileged():
    """Returns the command with which a program runs as another user, because PostgreSQL refuses to run as root. The
    program can still read the files of root, such as the Python environment."""
    if os.geteuid() != 0:
        return []
    users = {user.pw_name: user for user in pwd.getpwall()}
    user = users.get("postgres") or users["nobody"]
    return [
        "setpriv",
        f"--reuid={user.pw_uid}",
        f"--regid={user.pw_gid}",
        "--clear-groups",
        "--inh-caps=+dac_override",
        "--ambient-caps=+dac_override",
    ]


class Node:
    """A PostgreSQL server, and the Patroni process that starts and observes it."""

    def __init__(self, name, programs, folder, etcd):
        self.name = name
        self.port, self.api = free_port(), free_port()
        self.data = folder / name
        self.log = folder / f"{name}.log"
        self.settings = folder / f"{name}.yml"
        # JSON is valid YAML.
        self.settings.write_text(
            json.dumps(
                {
                    "scope": f"test-{os.getpid()}",
                    "name": name,
                    "etcd3": {"hosts": etcd},
                    "restapi": {"listen": f"127.0.0.1:{self.api}", "connect_address": f"127.0.0.1:{self.api}"},
                    "bootstrap": {
                        "dcs": {
                            "ttl": TTL_S,
                            "loop_wait": LOOP_WAIT_S,
                            "retry_timeout": RETRY_TIMEOUT_S,
                            "postgresql": {"use_pg_rewind": True},
                        },
                        "initdb": [{"encoding": "UTF8"}, {"locale": "C"}],
                    },
                    "postgresql": {
                        "listen": f"127.0.0.1:{self.port}",
                        "connect_address": f"127.0.0.1:{self.port}",
                        "bin_dir": programs,
                        "data_dir": str(self.data),
                        "pgpass": str(folder / f"{name}.pgpass"),
                        "authentication": {
                            "superuser": {"username": "postgres", "password": "secret"},
                            "replication": {"username": "replicator", "password": "secret"},
                        },
                        "parameters": {"unix_socket_directories": ""},
                        "pg_hba": ACCESS,
                    },
                }
            )
        )

    def start(self):
        with open(self.log, "ab") as log:
            self.patroni = subprocess.Popen(
                [*unprivileged(), sys.executable, "-m", "patroni", self.settings],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )

    def kill(self):
        """Kills Patroni, and then PostgreSQL."""
        self.patroni.kill()
        self.patroni.wait()
        soon("PostgreSQL has ended", lambda: not self.kill_postgresql())

    def kill_postgresql(self):
        """Kills all processes of this server, which are those that work in its data directory. Returns their ids."""
        killed = []
        for link in pathlib.Path("/proc").glob("[0-9]*/cwd"):
            # A process may end at any time, and those of other users cannot be examined.
            with contextlib.suppress(OSError):
                if link.readlink() == self.data:
                    killed.append(int(link.parent.name))
                    os.kill(killed[-1], signal.SIGKILL)
        return killed

    def members(self):
        """Returns role and state of each node, as Patroni reports them, or nothing if it does not answer."""
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{self.api}/cluster", timeout=10) as answer:
                return {member["name"]: (member["role"], member["state"]) for member in json.load(answer)["members"]}
        except OSError:
            return {}

    def leads(self, replica):
        """Returns whether this node is the leader, and `replica` gets its changes."""
        return self.members() == {self.name: ("leader", "running"), replica.name: ("replica", "streaming")}

    def execute(self, statement):
        """Executes a statement, and returns the rows of its result."""
        connection = psycopg2.connect(
            host="127.0.0.1",
            port=self.port,
            user="postgres",
            dbname="postgres",
            connect_timeout=10,
            options="-c statement_timeout=10000",
        )
        connection.autocommit = True
        with contextlib.closing(connection), connection.cursor() as cursor:
            cursor.execute(statement)
            return cursor.fetchall() if cursor.description else []

    def is_replica(self):
        return self.execute("SELECT pg_is_in_recovery()") == [(True,)]

    def wait_for_replica(self):
        """Waits until the replica has applied every change of this node."""
        soon(
            "the replica has every change",
            lambda: self.execute("SELECT 1 FROM pg_stat_replication WHERE replay_lsn >= pg_current_wal_lsn()"),
        )


def roles(one, two):
    """Waits until one server leads the other one. Returns the leader and its replica."""
    soon("one server leads the other one", lambda: one.leads(two) or two.leads(one), START_LIMIT_S)
    return (two, one) if one.is_replica() else (one, two)


def fail_over(one, two):
    roles(one, two)
    change_cluster("kill the leader")
    leader, replica = roles(one, two)
    leader.execute("CREATE TABLE items (id int PRIMARY KEY)")
    leader.execute("INSERT INTO items VALUES (1)")
    leader.wait_for_replica()
    say(f"server {leader.name} leads")

    leader.kill()
    killed = time.monotonic()
    soon("the replica becomes the leader", lambda: not replica.is_replica(), TTL_S + LOOP_WAIT_S + PROMOTION_S)
    say(f"server {replica.name} leads, {time.monotonic() - killed:.1f} s after the other one was killed")
    expect(replica.execute("SELECT id FROM items"), [(1,)])
    replica.execute("INSERT INTO items VALUES (2)")

    change_cluster("restart the node")
    leader.start()
    soon("the killed server becomes a replica", lambda: replica.leads(leader), START_LIMIT_S)
    replica.wait_for_replica()
    expect(leader.execute("SELECT id FROM items ORDER BY id"), [(1,), (2,)])
    say(f"server {leader.name} is a replica")


def main():
    programs, folder, *etcd = sys.argv[1:]
    folder = pathlib.Path(folder).resolve()
    nodes = [Node(name, programs, folder, etcd) for name in ("one", "two")]
    with contextlib.ExitStack() as running:
        for node in nodes:
            node.start()
            running.callback(node.kill)
        fail_over(*nodes)


if __name__ == "__main__":
    main()
