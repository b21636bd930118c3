"""Installs and starts the packages, for `cargo xtask dist --check`. deploy/README.md describes the checks.

Arguments: the folder with the packages, and the names of checks. The program needs root, and its own mount and process
namespaces."""

import multiprocessing
import pathlib
import shutil
import sys
import time

from helpers.checks import say
from helpers.terminals import scratch_folder
from packages import binaries, containers, debian, docker, kubernetes

CHECKS = {
    "archive": (binaries.check_archive, []),
    "wheel": (binaries.check_wheel, []),
    "debian": (debian.check, ["debootstrap", "systemd-nspawn"]),
    "image": (containers.check_image, ["buildah"]),
    "compose": (containers.check_compose, ["buildah", "docker-compose"]),
    "docker": (docker.check, ["dockerd", "docker", "docker-compose"]),
    "helm": (kubernetes.check, ["buildah", "helm", "kubectl", "kube-apiserver"]),
}
LIMIT_S = 1200


def run(check, dist):
    with scratch_folder() as folder:
        check(dist, folder)


def passes(name, dist):
    check, programs = CHECKS[name]
    if missing := [program for program in programs if not shutil.which(program)]:
        say(f"{name}: needs {', '.join(missing)}")
        return False
    # Each check changes the network of its process.
    process, began = multiprocessing.Process(target=run, args=(check, dist)), time.monotonic()
    process.start()
    process.join(LIMIT_S)
    process.kill()
    say(f"{name}: {'passed' if process.exitcode == 0 else 'FAILED'} in {time.monotonic() - began:.0f} s")
    return process.exitcode == 0


dist, names = pathlib.Path(sys.argv[1]), sys.argv[2:] or CHECKS
if not (dist / "SHA256SUMS").exists() or not CHECKS.keys() >= set(names):
    sys.exit(f"run `cargo xtask dist` first, and then name any of: {', '.join(CHECKS)}")
sys.exit(not all([passes(name, dist) for name in names]))
