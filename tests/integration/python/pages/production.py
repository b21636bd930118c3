"""Runs the commands of docs/production.md on three machines, and uses the cluster as the page says.

Argument: the path of the server's binary. The test `network.rs` starts this program, which then imitates apt and
systemd. `cargo xtask dist --check debian` runs the same commands with the real ones."""

import pathlib
import re
import shutil
import sys

import psycopg
import requests

from helpers.checks import end_if_hanging, expect, expect_in, output_of, refused, say
from helpers.machines import connect_machines
from helpers.terminals import NETWORK, ROOT, Terminal, code_blocks, scratch_folder, steps

PACKAGE = ROOT / "deploy/debian"
HOME = "/var/lib/holdfast"


class ImitatedDebian(Terminal):
    """A machine whose folder has the directories of the package."""

    def moved(self, text):
        text = re.sub(f"/etc/holdfast|{HOME}", lambda path: f"{self.folder}{path[0]}", text)
        return text.replace("/mnt/backups", f"{self.folder.parent}/backups")

    def run(self, line):
        return super().run(self.moved(line))

    def execute(self, line):
        match line.split("&& ")[-1].split():
            case ["apt", "install", "--yes", _]:
                shutil.copytree(PACKAGE, self.moved("/etc/holdfast"))
                pathlib.Path(self.moved(HOME)).mkdir(parents=True)
            case ["apt", "install", "--yes", "--reinstall", _] | ["chown", *_]:
                pass
            case ["systemctl", "enable", "--now", "holdfast"]:
                self.start_service()
            case ["systemctl", "restart", "holdfast"]:
                self.stop()
                self.start_service()
            case _:
                return super().execute(line)
        return ""

    def start_service(self):
        unit = dict(re.findall(r"(?m)^(\w+)=(.*)", self.moved((PACKAGE / "holdfast.service").read_text())))
        variables = re.findall(r"(?m)^\w+=.*", pathlib.Path(unit["EnvironmentFile"]).read_text())
        self.begin(
            "env",
            "--chdir",
            unit["WorkingDirectory"],
            *variables,
            "sh",
            "-c",
            unit["ExecStart"].replace("/usr/bin/", "exec "),
        )


def follow_page(machines):
    output, directories = {}, dict.fromkeys(machines, "cd .")

    def follow(block):
        for machine, line in steps(block, machines):
            match line.split():
                case ["cd", _]:
                    directories[machine] = line
                case ["scp", options, source, target]:
                    output_of("sh", "-c", f"cp {options} ../{source.replace(':', '')} .{target}", cwd=machine.folder)
                case _:
                    own = line.replace("ADDRESS", machine.address).replace("ZONE", f"zone{machine.number}")
                    output[line] = machine.execute(f"{directories[machine]} && {own}")

    first, *others = code_blocks("docs/production.md", "sh")
    follow(first)
    authority = f"{machines[0].folder}{HOME}/holdfast-data/tls/ca.pem"
    login = {
        "dbname": "postgres",
        "user": "admin",
        "password": output["holdfast user add admin --superuser"],
        "sslmode": "verify-full",
        "sslrootcert": authority,
    }
    with psycopg.connect(host=machines[0].address, **login) as db:
        db.execute("CREATE TABLE orders AS SELECT 17 AS id")
    for block in others:
        follow(block)
    bearer = {"Authorization": f"Bearer {output['holdfast user token prometheus']}"}
    for machine in machines:
        with psycopg.connect(host=machine.address, **login) as db:
            expect(db.execute("TABLE orders").fetchall(), [(17,)])
        refused(
            lambda: psycopg.connect(host=machine.address, **login | {"sslmode": "disable"}), psycopg.OperationalError
        )
        with requests.Session() as session:
            session.trust_env, session.verify, url = False, authority, f"https://{machine.address}:7070"
            expect_in(session.get(f"{url}/metrics", headers=bearer).text, "holdfast_backup_enabled 1")
            expect([session.get(url + path).status_code for path in ["/", "/metrics"]], [200, 401])


if __name__ == "__main__":
    end_if_hanging()
    with scratch_folder() as scratch:
        connect_machines(NETWORK)
        (scratch / "backups").mkdir()
        follow_page([ImitatedDebian(number, scratch, pathlib.Path(sys.argv[1]).parent) for number in [1, 2, 3]])
    say("done")
