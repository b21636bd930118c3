"""Runs the commands of documents on the machines of `helpers/machines.py`."""

import contextlib
import os
import pathlib
import re
import subprocess
import sys
import tempfile

from helpers.checks import expect, soon
from helpers.machines import PATIENCE_S, Machine

ROOT = pathlib.Path(__file__).parents[4]
NETWORK = "10.0.0"


def code_blocks(page, language):
    """Returns the blocks of code in this language. `page` is a path in the workspace."""
    blocks = re.findall(r"(?ms)^```(\w*)\n(.*?)^```", (ROOT / page).read_text(encoding="utf-8"))
    return [code for name, code in blocks if name == language]


def without_comment(line):
    return line.split(" # ")[0].strip()


def steps(block, machines):
    """Yields each command of a block with its machine. Comments such as `# on the first machine` choose the
    machines."""
    choices = {"the": machines[:1], "every": machines[1:], "each": machines, "any": machines[-1:]}
    for part in re.split("(?m)^# on ", block)[1:]:
        heading, *lines = part.splitlines()
        yield from ((machine, without_comment(line)) for machine in choices[heading.split()[0]] for line in lines)


@contextlib.contextmanager
def scratch_folder():
    """Yields a temporary folder. After a failure, prints the logs of the nodes in it."""
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder:
        try:
            yield pathlib.Path(folder)
        except BaseException:
            for log in sorted(pathlib.Path(folder).glob("*/server.log")):
                print(f"-- {log.parent.name}\n{log.read_text(errors='replace')[-3000:]}", file=sys.stderr)
            raise


class Terminal(Machine):
    """A machine on which commands are run, in a folder of its own. They find `holdfast` in the folder `programs`."""

    node = None

    def __init__(self, number, folder, programs):
        super().__init__(NETWORK, number)
        self.folder = folder / self.address
        self.folder.mkdir()
        self.log = self.folder / "server.log"
        self.environment = {
            **os.environ,
            "PATH": f"{programs}:{pathlib.Path(sys.executable).parent}:{os.environ['PATH']}",
        }

    def run(self, line):
        return subprocess.run(
            self.command("sh", "-c", line),
            cwd=self.folder,
            env=self.environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
        )

    def begin(self, *command):
        """Starts the node of this machine, and does not wait."""
        with self.log.open("wb") as log:
            self.node = subprocess.Popen(
                self.command(*command),
                cwd=self.folder,
                env=self.environment,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )

    def execute(self, line):
        """Runs a line of a page, and returns its output. If the line starts a node, waits until the node is ready."""
        if line.startswith("holdfast start"):
            self.begin("sh", "-c", f"exec {line}")
            soon("the node is ready", lambda: "try it" in self.log.read_text(), PATIENCE_S)
            return self.log.read_text()
        finished = self.run(line)
        expect(finished.returncode, 0, f"{line}: {finished.stdout}{finished.stderr}")
        return finished.stdout.strip()

    def stop(self):
        self.node.terminate()
        expect(self.node.wait(60), 0, "the node's exit code")


def create_cluster(block, machines):
    """Runs commands that create a cluster with a join token. Returns the output of each command."""
    output, token = {}, ""
    for machine, line in steps(block, machines):
        # The pages show the address of the second machine. A neighbouring folder has the files of another machine.
        own = line.replace(f"={NETWORK}.2", f"={machine.address}").replace("TOKEN", token)
        output[line] = machine.execute(re.sub(r"scp -r ([\d.]+):", r"cp -r ../\1/", own))
        if line.startswith("holdfast token"):
            token = output[line]
    return output
