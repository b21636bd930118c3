"""Checks the archive and the wheel."""

import re
import subprocess
import sys

from helpers.checks import expect, expect_in, output_of, say
from helpers.terminals import NETWORK, ROOT, code_blocks
from packages.containers import add_devices
from packages.network import enter_network, use_all_protocols


def check_archive(dist, folder):
    enter_network(folder, NETWORK)
    output_of("sha256sum", "--check", "SHA256SUMS", cwd=dist)
    output_of("tar", "--extract", "--strip-components=1", "--file", *dist.glob("*.tar.gz"), cwd=folder)
    add_devices(folder)
    holdfast = ["chroot", folder, "/holdfast"]
    node = subprocess.Popen([*holdfast, "start"], stdout=subprocess.DEVNULL)
    output_of(*holdfast, "status", "--wait=60")
    use_all_protocols(["127.0.0.1"], folder / "holdfast-data")
    # The binary must ignore sources of host names that need libraries, such as those of Fedora.
    (folder / "etc").mkdir()
    (folder / "etc/nsswitch.conf").write_text("hosts: myhostname resolve\n")
    (folder / "etc/hosts").write_text("127.0.0.1 store\n")
    output_of(*holdfast, "status", "--http=store")
    node.terminate()
    expect(node.wait(), 0)


def check_wheel(dist, folder):
    output_of(sys.executable, "-m", "venv", folder / "environment")
    programs, clients = folder / "environment/bin", folder / "constraints.txt"
    pinned = (ROOT / "tests/integration/python/requirements/tests.txt").read_text()
    clients.write_text("\n".join(re.findall(r"(?m)^[\w-]+==\S+", pinned)))
    output_of(
        programs / "pip",
        "install",
        "--no-compile",
        "--constraint",
        clients,
        *dist.glob("*.whl"),
        "pytest",
        "boto3",
        "psycopg[binary]",
    )
    enter_network(folder, NETWORK)
    expect(output_of(programs / "holdfast", "--version"), output_of(dist / "holdfast", "--version"))
    (folder / "test_page.py").write_text(code_blocks("deploy/python/README.md", "python")[0])
    report = output_of(programs / "pytest", "--quiet", "--durations=0", "test_page.py", cwd=folder, env={})
    expect_in(report, "3 passed")
    say(report)
