"""Checks the image and the Compose file. Namespaces and `chroot` take the place of a container engine."""

import json
import os
import shutil
import subprocess

from helpers.checks import expect, output_of
from helpers.machines import Machine
from helpers.terminals import NETWORK, ROOT
from packages.network import enter_network, name_hosts, use_all_protocols


def add_devices(root):
    """Creates the devices from which the static binary reads random numbers. Every container engine provides them."""
    (root / "dev").mkdir(exist_ok=True)
    output_of("cp", "--archive", "/dev/random", "/dev/urandom", root / "dev")


class Image:
    """The files and the configuration that buildah makes of the container file."""

    def __init__(self, dist, folder):
        buildah = ["buildah", "--storage-driver=vfs", "--root", folder / "images", "--runroot", folder / "buildah"]
        output_of(*buildah, "build", "--isolation=chroot", "--tag=holdfast", dist / "image")
        self.files = output_of(
            *buildah, "mount", output_of(*buildah, "from", "--pull-never", "holdfast").strip()
        ).strip()
        self.config = json.loads(output_of(*buildah, "inspect", "--type=image", "holdfast"))["OCIv1"]["config"]


class Container:
    """A copy of an image. Its user can write only to the volume, because root owns all other files."""

    def __init__(self, image, root):
        self.config, self.root = image.config, root
        self.data_dir = root / image.config["WorkingDir"][1:] / "holdfast-data"
        output_of("cp", "--archive", image.files, root)
        add_devices(root)
        os.link(root.parent / "hosts", root / "etc/hosts")

    def start(self, machine, command, variables):
        user, group = self.config["User"].split(":")
        self.prefix = machine.command(
            "env",
            "-i",
            *self.config["Env"],
            *map("=".join, variables.items()),
            shutil.which("unshare"),
            "--root",
            self.root,
            "--wd",
            self.config["WorkingDir"],
            "--setuid",
            user,
            "--setgid",
            group,
        )
        with (self.root / "server.log").open("ab") as log:
            self.process = subprocess.Popen([*self.prefix, *command], stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def execute(self, *command):
        return output_of(*self.prefix, *command).strip()

    def stop(self):
        self.process.terminate()
        expect(self.process.wait(90), 0, "the container's exit code")


def check_image(dist, folder):
    enter_network(folder, NETWORK)
    container, machine = Container(Image(dist, folder), folder / "container"), Machine(NETWORK, 1)
    entrypoint = container.config["Entrypoint"]
    container.start(machine, entrypoint, {})
    expect(container.process.wait(60), 77, "the exit code without a certificate and without --insecure")
    container.start(machine, [*entrypoint, "--insecure", "--advertise", f"all={machine.address}"], {})
    container.execute("holdfast", "status", "--wait=60")
    use_all_protocols([machine.address], container.data_dir)
    container.stop()


def check_compose(dist, folder):
    os.environ["HOLDFAST_TOKEN"] = output_of(dist / "holdfast", "token", "--new").strip()
    project = json.loads(
        output_of("docker-compose", "--file", ROOT / "deploy/container/compose.yaml", "config", "--format=json")
    )
    network = project["networks"]["default"]["ipam"]["config"][0]["subnet"].removesuffix(".0/24")
    addresses = {name: service["networks"]["default"]["ipv4_address"] for name, service in project["services"].items()}
    enter_network(folder, network)
    name_hosts(folder, addresses)
    image, containers = Image(dist, folder), []
    for name, service in project["services"].items():
        expect(service["image"].split(":"), output_of(dist / "holdfast", "--version").split())
        machine = Machine(network, int(addresses[name].split(".")[3]))
        containers.append(Container(image, folder / name))
        containers[-1].start(machine, service["entrypoint"] + service["command"], service["environment"])
    for container, service in zip(containers, project["services"].values()):
        container.execute(*service["healthcheck"]["test"][1:], "--wait=120", "--strict")
    use_all_protocols(addresses.values(), containers[0].data_dir)
    for container in containers:
        container.stop()
