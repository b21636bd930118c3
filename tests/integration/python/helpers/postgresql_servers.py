"""Starts PostgreSQL, by default version 15, and Holdfast for the programs that compare them."""

import contextlib
import json
import os
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path

DEBIAN_PROGRAMS = "/usr/lib/postgresql/15/bin"
POSTGRESQL_SETTINGS = "max_parallel_workers_per_gather=0 max_parallel_maintenance_workers=0 jit=off autovacuum=off"


@contextlib.contextmanager
def server_folder(name):
    """Yields a temporary folder that the user `postgres` can reach. That user may have no access to the workspace."""
    with tempfile.TemporaryDirectory(prefix=f"{name}-") as folder:
        os.chmod(folder, 0o755)
        yield Path(folder)


@contextlib.contextmanager
def started_postgresql(data, programs=DEBIAN_PROGRAMS, version="15", settings=POSTGRESQL_SETTINGS):
    """Yields the connection string of a PostgreSQL that keeps its files in `data`."""
    user = "postgres" if os.geteuid() == 0 else None

    def run(name, *arguments):
        program = shutil.which(name, path=programs) or name
        subprocess.run([program, "-D", data, *arguments], check=True, stdout=subprocess.DEVNULL, user=user, cwd="/")

    if not (data / "PG_VERSION").exists():
        data.mkdir(exist_ok=True)
        if user:
            shutil.chown(data, user)
        run("initdb", "--locale=C", "--encoding=UTF8", "--username=postgres", "--auth=trust", "--no-sync")
    if (data / "PG_VERSION").read_text().strip() != version:
        sys.exit(f"the comparison needs version {version} of PostgreSQL")
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
    options = f"-p {port} -h 127.0.0.1 -c unix_socket_directories="
    options += "".join(f" -c {setting}" for setting in settings.split())
    try:
        run("pg_ctl", "start", "--log", data / "log", "-o", options)
        yield f"host=127.0.0.1 port={port} user=postgres"
    finally:
        # An interrupted start may have left a server, and a failed start has left none.
        if (data / "postmaster.pid").exists():
            run("pg_ctl", "stop", "--mode=fast")


@contextlib.contextmanager
def started_holdfast(binary, data, settings=()):
    """Yields the connection string and the process id of a node that keeps its files in `data`."""
    command = [binary, "start", "--data-dir", data, "--listen=all=off", *(f"--set={setting}" for setting in settings)]
    command += [f"--listen={name}=127.0.0.1:0" for name in ["postgresql", "http", "node"]]
    log = data.with_suffix(".log")
    with log.open("w") as output:
        node = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=output, stderr=output)
    try:
        while not (dsn := ready_dsn(data, node.pid)):
            if node.poll() is not None:
                sys.exit(f"Holdfast does not start:\n{log.read_text()}")
            time.sleep(0.05)
        yield dsn, node.pid
    finally:
        node.terminate()
        with contextlib.suppress(subprocess.TimeoutExpired):
            node.wait(60)
        node.kill()


def ready_dsn(data, pid):
    """Returns the connection string of a node, once the node has written its addresses."""
    with contextlib.suppress(OSError, ValueError):
        listen = json.loads((data / "listen.json").read_text())
        if listen["pid"] == pid:
            return f"postgresql://postgres@{listen['listeners']['postgresql']}"
    return None


def cpu_us(pid):
    """Returns the CPU time of a process with its running and ended children."""
    ticks = 0
    for process in subprocess.check_output(["ps", "-o", "pid=", "--pid", str(pid), "--ppid", str(pid)]).split():
        with contextlib.suppress(OSError):
            ticks += sum(map(int, Path(f"/proc/{int(process)}/stat").read_text().split()[13:17]))
    return ticks * 1e6 / os.sysconf("SC_CLK_TCK")
