"""Runs a real Kafka and its other programs from their jars."""

import contextlib
import subprocess

from helpers.checks import expect, free_port


class Peer:
    def __init__(self, jars, folder):
        self.jars, self.folder = jars, folder
        self.address, self.controller = (f"127.0.0.1:{free_port()}" for _ in range(2))

    def command(self, main_class, *options):
        return ["java", "-Xmx1g", *options, "-cp", f"{self.jars}/*", main_class]

    @contextlib.contextmanager
    def java(self, main_class, properties, *arguments, options=("-XX:TieredStopAtLevel=1",)):
        """Runs a program of Kafka. The argument None stands for the file with the properties."""
        file = self.folder / f"{main_class.split('.')[-1]}.properties"
        file.write_text("".join(f"{name}={value}\n" for name, value in properties.items()))
        command = [*self.command(main_class, *options), *(word or file for word in arguments)]
        with open(file.with_suffix(".log"), "wb") as log, subprocess.Popen(command, stdout=log, stderr=log) as process:
            try:
                yield process
            finally:
                process.kill()

    @contextlib.contextmanager
    def broker(self, settings=(), **java_options):
        """Runs a single node, and yields its process."""
        properties = {
            "process.roles": "broker,controller",
            "node.id": 1,
            "log.dirs": self.folder / "kafka",
            "listeners": f"PLAINTEXT://{self.address},CONTROLLER://{self.controller}",
            "controller.listener.names": "CONTROLLER",
            "controller.quorum.bootstrap.servers": self.controller,
            "offsets.topic.replication.factor": 1,
            "offsets.topic.num.partitions": 1,
            "transaction.state.log.min.isr": 1,
            "transaction.state.log.replication.factor": 1,
            "transaction.state.log.num.partitions": 1,
            "share.coordinator.state.topic.replication.factor": 1,
            "share.coordinator.state.topic.min.isr": 1,
            "share.coordinator.state.topic.num.partitions": 1,
            **dict(settings),
        }
        with self.java(
            "kafka.tools.StorageTool", properties, "format", "--standalone", "-t", "MkU3OEVBNTcwNTJENDM2Qk", "-c", None
        ) as tool:
            expect(tool.wait(), 0, "the exit code of Kafka's StorageTool")
        with self.java("kafka.Kafka", properties, None, **java_options) as process:
            yield process
