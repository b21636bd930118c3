"""Runs the image and the Compose file with a Docker engine of its own. The clients use the published ports."""

import contextlib
import os
import shutil
import subprocess

from helpers.checks import expect, output_of, soon
from helpers.terminals import NETWORK, ROOT
from packages.network import enter_network
from probes import PROBES, new_probe, patiently

PORTS = {
    "cql": 9042,
    "zookeeper": 2181,
    "etcd": 2379,
    "kafka": 9092,
    "postgresql": 5432,
    "spanner": 9010,
    "s3": 9000,
    "gcs": 4443,
    "hdfs": 8020,
    "webhdfs": 9870,
    "http": 7070,
}


@contextlib.contextmanager
def engine(folder):
    # This hides the sockets of the machine's own engine.
    output_of("mount", "--types=tmpfs", "tmpfs", "/run")
    os.environ.update(DOCKER_HOST="unix:///run/docker.sock", DOCKER_CONFIG=str(folder))
    folder.mkdir()
    (folder / "daemon.json").write_text("{}")
    with (folder / "server.log").open("wb") as log:
        daemon = subprocess.Popen(
            ["dockerd", "--config-file", folder / "daemon.json", "--data-root", folder / "data"], stdout=log, stderr=log
        )
    try:
        soon(
            "Docker is ready",
            lambda: subprocess.run(["docker", "ps"], capture_output=True, check=False).returncode == 0,
            60,
        )
        yield
    finally:
        daemon.terminate()
        daemon.wait()


def write_and_read(protocols, key, copies):
    """Writes `key` with each protocol, and expects all keys from 1 up to it."""
    nodes = [{name: f"127.0.0.1:{port}" for name, port in PORTS.items()}] * copies
    for name in protocols:
        with contextlib.closing(new_probe(name, nodes, None)) as probe:
            if key == 1:
                patiently(probe.create)
            patiently(lambda: probe.write(key, "published"))
            expect(sorted(dict(probe.read())), list(range(1, key + 1)), name)


def check_one_container(image):
    ports = [f"--publish=127.0.0.1:{port}:{port}" for port in PORTS.values()]
    for key in [1, 2]:
        output_of(
            "docker",
            "run",
            "--detach",
            "--name=node",
            "--init",
            "--volume=holdfast:/var/lib/holdfast",
            *ports,
            image,
            "--insecure",
        )
        output_of("docker", "exec", "node", "holdfast", "status", "--wait=60")
        write_and_read(PROBES, key, copies=1)
        output_of("docker", "stop", "node")
        expect(output_of("docker", "wait", "node").strip(), "0", "the container's exit code")
        output_of("docker", "rm", "node")


def check_three_containers(dist, folder):
    compose = ["docker-compose", "--file", shutil.copy(ROOT / "deploy/container/compose.yaml", folder)]
    (folder / ".env").write_text(f"HOLDFAST_TOKEN={output_of(dist / 'holdfast', 'token', '--new')}")
    protocols = [name for name in PROBES if "hdfs" not in name]
    for key, commands in enumerate([["up --wait"], ["kill holdfast-3"], ["down", "up --wait"]], 1):
        for command in commands:
            output_of(*compose, *command.split())
        write_and_read(protocols, key, copies=3)


def check(dist, folder):
    enter_network(folder, NETWORK)
    image = ":".join(output_of(dist / "holdfast", "--version").split())
    with engine(folder / "engine"):
        output_of("docker", "build", "--tag", image, dist / "image")
        check_one_container(image)
        check_three_containers(dist, folder)
