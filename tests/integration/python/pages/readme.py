"""Runs the commands and programs of the README, and checks that its translation has the same code, links and figures.

Argument: the path of the server's binary, which stands for `cargo run --`. The test `network.rs` starts this
program."""

import json
import pathlib
import re
import shlex
import sys

from helpers.checks import end_if_hanging, expect, expect_in, say
from helpers.machines import connect_machines
from helpers.terminals import NETWORK, ROOT, Terminal, code_blocks, create_cluster, scratch_folder, without_comment

PAGE, TRANSLATION = "README.md", "README.zh-CN.md"
TWO_COMMANDS, CLUSTER = code_blocks(PAGE, "sh")


def untranslated_parts(page):
    text = (ROOT / page).read_text(encoding="utf-8")
    code = [
        without_comment(f" {line}")
        for language in ["sh", "python", "sql", ""]
        for line in "".join(code_blocks(page, language)).splitlines()
    ]
    links = set(re.findall(r"\]\(([^)#]+)", text)) - {PAGE, TRANSLATION}
    return code, links, re.findall(r"\| ([\d,.]+)(?= \|)", text)


def use_one_node(machine):
    expect([without_comment(line) for line in TWO_COMMANDS.splitlines()], ["cargo run -- start", "cargo xtask test"])
    banner = re.sub(r"\d+ ms", "10 ms", machine.execute("holdfast start"))
    expect_in(banner, *code_blocks(PAGE, "")[0].replace("…", "").splitlines())
    for program, wanted in zip(code_blocks(PAGE, "python"), ["Alice 30", "Lock acquired"], strict=True):
        expect_in(machine.execute(f"python -c {shlex.quote(program)}"), wanted)
    second = machine.run("holdfast start --data-dir second")
    expect(second.returncode, 73, "the exit code of a node that has no port at all")
    machine.stop()


def start_beside_another_server(machine):
    machine.execute(
        "holdfast start --data-dir other --listen all=off --listen postgresql=127.0.0.1 --listen node=127.0.0.1"
    )
    other = machine.node
    for option in [
        "--listen postgresql=127.0.0.1",
        "--listen all=127.0.0.1",
        "--advertise postgresql=10.0.0.9",
        "--listen node=127.0.0.1",
    ]:
        expect(machine.run(f"holdfast start {option}").returncode, 73, option)
    banner = machine.execute("holdfast start")
    expect(re.findall(r"(\w+) +off +another program has port (\d+)", banner), [("postgresql", "5432")])
    assert re.search(r"node +127.0.0.1:\d{5}", banner), banner
    expect_in(machine.execute(f"python {ROOT}/examples/lock.py"), "Lock acquired")
    machine.execute("holdfast status --wait 60")
    machine.stop()
    other.kill()
    other.wait()


end_if_hanging()
for original, translated in zip(untranslated_parts(PAGE), untranslated_parts(TRANSLATION)):
    expect(translated, original, TRANSLATION)
with scratch_folder() as scratch:
    connect_machines(NETWORK)
    machines = [Terminal(number, scratch, pathlib.Path(sys.argv[1]).parent) for number in [1, 2, 3]]
    use_one_node(machines[0])
    start_beside_another_server(machines[0])
    create_cluster(CLUSTER, machines)
    expect(len(json.loads(machines[2].execute("holdfast nodes --json"))["nodes"]), 3)
say("done")
