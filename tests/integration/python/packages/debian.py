"""Checks the Debian package in three fresh systems with systemd."""

import contextlib
import os
import pathlib
import shutil
import subprocess

from helpers.checks import expect, expect_in, output_of, soon
from helpers.machines import PATIENCE_S
from helpers.terminals import NETWORK, Terminal
from packages.network import enter_network
from pages.production import HOME, follow_page

CGROUPS = [pathlib.Path("/sys/fs/cgroup", name) for name in [".", "unified", "systemd"]]


class Debian(Terminal):
    """A machine whose folder is the root of a Debian system."""

    @contextlib.contextmanager
    def booted(self, system, package):
        output_of("cp", "--archive", f"{system}/.", self.folder)
        shutil.copy(package, self.folder / "opt/holdfast.deb")
        # Each systemd needs its own control groups.
        groups = [root / f"holdfast-{os.urandom(4).hex()}" for root in CGROUPS if (root / "cgroup.procs").exists()]
        enter = "".join(f"mkdir {group} && echo $$ > {group}/cgroup.procs && " for group in groups)
        self.begin(
            "sh",
            "-c",
            f"{enter}exec systemd-nspawn --boot --register=no --keep-unit --link-journal=no --directory=. "
            f"--machine={self.link} --bind={self.folder.parent}/backups:/mnt/backups",
        )
        try:
            soon(
                "the system has booted",
                lambda: self.run("systemctl is-active multi-user.target").returncode == 0,
                PATIENCE_S,
            )
            yield self
        finally:
            journal = self.run("journalctl --unit holdfast").stdout
            self.node.terminate()
            self.node.wait()
            self.log.write_text(journal or self.log.read_text())
            output_of("find", *groups, "-depth", "-type", "d", "-delete")

    def run(self, line):
        enter = f'exec nsenter --all --target "$(pgrep --parent {self.node.pid} --exact systemd)" sh -c "$0"'
        return subprocess.run(
            ["sh", "-c", enter, line],
            env={"PATH": "/usr/sbin:/usr/bin"},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
        )


def check(dist, folder):
    system = dist.parent / "debian-root"
    if not system.exists():
        output_of("debootstrap", "--variant=minbase", "--include=systemd", "bookworm", folder / "system")
        output_of("mv", folder / "system", system)
    # The machines reach no mirror, so apt must not know of recommended packages.
    output_of("find", system / "var/lib/apt/lists", system / "var/cache/apt", "-type", "f", "-delete")
    enter_network(folder, NETWORK)
    output_of("mkdir", "--mode=777", folder / "backups")
    with contextlib.ExitStack() as stack:
        machines = [
            stack.enter_context(Debian(number, folder, dist).booted(system, *dist.glob("*.deb")))
            for number in [1, 2, 3]
        ]
        follow_page(machines)
        execute, show = machines[0].execute, "systemctl show --value holdfast --property"
        expect(execute(f"stat --format=%U /proc/$({show} MainPID)"), "holdfast")
        execute(f"kill -9 $({show} MainPID) && sleep 1 && cd {HOME} && holdfast status --wait 60")
        expect(execute(f"{show} NRestarts"), "1")
        expect_in(execute("dpkg --listfiles holdfast"), "man1/holdfast-start.1.gz", "completions/holdfast")
        install = "apt install --yes --reinstall /opt/holdfast.deb"
        expect_in(execute(install), "systemctl restart holdfast")
        execute("apt remove --yes holdfast")
        expect_in(execute(install), "systemctl enable --now holdfast")
        execute(f"systemctl enable --now holdfast && cd {HOME} && holdfast status --wait 60")
        execute("apt purge --yes holdfast")
        expect(execute(f"{show} ActiveState"), "inactive")
        execute(f"test -f {HOME}/holdfast-data/IDENTITY -a -f /etc/holdfast/key -a ! -e /usr/bin/holdfast")
