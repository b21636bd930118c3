#!/usr/bin/env python3
"""Starts Holdfast with the options of an etcd server, for tests that start their servers themselves.

`cargo xtask suite etcd-auth` and `vitess` link to this program as `etcd`, next to `holdfast`. Options that are not
listed below have no effect. All members of a cluster start at the same time. The first one creates the cluster, and the
others join it."""

import argparse
import json
import os
import pathlib
import subprocess
import sys
import urllib.parse

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from helpers.checks import soon

READY = "ready to serve client requests"
LIMIT_SECONDS = 60


def main():
    parser = argparse.ArgumentParser(allow_abbrev=False)
    parser.add_argument("--version", action="store_true")
    # Like all programs in Go, etcd also accepts a single hyphen.
    for name in ("name", "data-dir", "listen-client-urls", "listen-peer-urls", "initial-cluster"):
        parser.add_argument(f"--{name}", f"-{name}", default="")
    for name in ("cert-file", "key-file", "trusted-ca-file"):
        parser.add_argument(f"--{name}", f"-{name}")
    parser.add_argument("--client-cert-auth", "-client-cert-auth", action="store_true")
    options, _ = parser.parse_known_args()
    if options.version:
        print("etcd Version: 3.7.3")
        return
    start(options)


def start(options):
    """Replaces this process by the server. A child process reports when the server is ready."""
    folder = pathlib.Path(sys.argv[0]).absolute().parent
    # Like etcd, accepts a folder with other files.
    data = pathlib.Path(options.data_dir, "member")
    client, peer = port(options.listen_client_urls), port(options.listen_peer_urls)
    members = dict(member.split("=", 1) for member in options.initial_cluster.split(","))
    first = port(next(iter(members.values())))
    # The others find the data of the first member through this file. It is later than that of an earlier cluster.
    location = folder / f"member-{first}"
    command = [
        str(folder / "holdfast"),
        "start",
        f"--data-dir={data}",
        f"--listen=etcd=127.0.0.1:{client}",
        f"--advertise=etcd=localhost:{client}",
        f"--listen=node=127.0.0.1:{peer}",
        "--listen=http=127.0.0.1:0",
        "--listen=all=off",
    ]
    if options.cert_file:
        command += [f"--set=tls.certificate={options.cert_file}", f"--set=tls.key={options.key_file}"]
        command += ["--set=etcd.tls=required"]
    if options.client_cert_auth:
        command += [f"--set=tls.client_ca={options.trusted_ca_file}"]
    if peer == first:
        location.write_text(str(data))
    else:
        command += [f"--join=127.0.0.1:{first}", f"--token={join_token(command[0], location)}"]
    server = os.getpid()
    if os.fork() == 0:
        http = soon("the server starts", lambda: http_address(data, server), LIMIT_SECONDS)
        soon("the server starts", lambda: has_voters(command[0], http, len(members)), LIMIT_SECONDS)
        print(READY, flush=True)
        os._exit(0)
    os.execv(command[0], command)


def join_token(holdfast, location):
    """Returns a token of the first member, as soon as it is running."""

    def create():
        if not location.exists():
            return None
        command = [holdfast, "token", "--data-dir", location.read_text()]
        return subprocess.run(command, capture_output=True, text=True).stdout.strip()

    return soon("the server starts", create, LIMIT_SECONDS)


def http_address(data, server):
    """Returns the address of a server's HTTP API as soon as it accepts connections. It then writes a file."""
    try:
        listen = json.loads((data / "listen.json").read_text())
    except (OSError, ValueError):
        return None
    return listen["listeners"]["http"] if listen["pid"] == server else None


def has_voters(holdfast, http, count):
    """Returns whether every Raft group has a leader and `count` voters, as a new cluster of etcd has."""
    command = [holdfast, "groups", "--json", "--http", http]
    output = subprocess.run(command, capture_output=True, text=True).stdout
    groups = json.loads(output)["groups"] if output else []
    return groups and all(group["leader"] and len(group["voters"]) == count for group in groups)


def port(urls):
    return urllib.parse.urlparse(urls.split(",")[0]).port


main()
