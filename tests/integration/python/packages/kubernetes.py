"""Installs the Helm chart into a real API server, whose store is Holdfast. Then starts the pods as a kubelet would."""

import base64
import json
import os
import re
import ssl
import subprocess
import urllib.request

import psycopg
from confluent_kafka.admin import AdminClient

from helpers.checks import expect, output_of, soon
from helpers.machines import Machine
from helpers.terminals import NETWORK, ROOT, code_blocks
from packages.containers import Container, Image
from packages.network import enter_network, name_hosts


def start_api_server(folder):
    """Starts the server, and lets `kubectl` and `helm` use it."""
    (folder / "api").mkdir()
    (folder / "tokens").write_text("secret,admin,1,system:masters\n")
    output_of("openssl", "genrsa", "-out", "key", "2048")
    with (folder / "api/server.log").open("wb") as log:
        subprocess.Popen(["holdfast", "start"], stdout=log, stderr=log)
        subprocess.Popen(
            [
                "kube-apiserver",
                "--etcd-servers=http://127.0.0.1:2379",
                "--cert-dir=api",
                "--token-auth-file=tokens",
                "--service-account-key-file=key",
                "--service-account-signing-key-file=key",
                "--service-account-issuer=test",
                f"--advertise-address={NETWORK}.254",
                "--service-cluster-ip-range=10.96.0.0/24",
            ],
            stdout=log,
            stderr=log,
        )
    for line in [
        "set-cluster test --server=https://127.0.0.1:6443 --insecure-skip-tls-verify",
        "set-credentials admin --token=secret",
        "set-context test --cluster=test --user=admin",
        "use-context test",
    ]:
        output_of("kubectl", "config", *line.split())
    is_ready = lambda: (
        subprocess.run(["kubectl", "get", "service", "kubernetes"], capture_output=True, check=False).returncode == 0
    )
    soon("the API server is ready", is_ready, 180)


def get(kind, name):
    return json.loads(output_of("kubectl", "get", kind, name, "--output=json"))


def secret(name):
    return {key: base64.b64decode(value).decode() for key, value in get("secret", name)["data"].items()}


def start_pod(container, machine, pod):
    (spec,) = pod["containers"]
    folders = {mount["name"]: container.root / mount["mountPath"][1:] for mount in spec["volumeMounts"]}
    expect(folders["data"], container.data_dir.parent)
    for volume in pod["volumes"]:
        files = (
            secret(volume["secret"]["secretName"])
            if "secret" in volume
            else get("configmap", volume["configMap"]["name"])["data"]
        )
        folders[volume["name"]].mkdir(parents=True, exist_ok=True)
        for name, text in files.items():
            (folders[volume["name"]] / name).write_text(text)
    fields = {"status.podIP": machine.address, "metadata.name": container.root.name}
    variables = secret(spec["envFrom"][0]["secretRef"]["name"])
    variables |= {
        entry["name"]: entry.get("value") or fields[entry["valueFrom"]["fieldRef"]["fieldPath"]]
        for entry in spec["env"]
    }
    container.start(
        machine, [re.sub(r"\$\((\w+)\)", lambda name: variables[name[1]], word) for word in spec["command"]], variables
    )


def check(dist, folder):
    enter_network(folder, NETWORK)
    os.chdir(folder)
    os.environ.update(
        PATH=f"{dist}:{os.environ['PATH']}", KUBECONFIG=f"{folder}/kubeconfig", HOME=str(folder), no_proxy="*"
    )
    (folder / "deploy").symlink_to(ROOT / "deploy")
    start_api_server(folder)
    output_of("helm", "lint", "--strict", "deploy/helm", "--set=image=holdfast")
    output_of("sh", "-ec", code_blocks("deploy/README.md", "sh")[-1])
    output_of(
        "helm",
        "install",
        "trial",
        "deploy/helm",
        "--set=image=holdfast,insecure=true,failureDomain=null,ports.cql=null,ports.hdfs=null,replicas=5",
    )
    spec, image, authority = get("statefulset", "holdfast")["spec"], Image(dist, folder), f"{folder}/secrets/tls/ca.pem"
    pod, containers = (
        spec["template"]["spec"],
        [Container(image, folder / f"holdfast-{number}") for number in range(spec["replicas"])],
    )
    hosts, password = [f"{container.root.name}.{spec['serviceName']}.default.svc" for container in containers], None
    for start, numbers in enumerate([[1, 2, 3], [4, 5, 6]], 1):
        machines = [Machine(NETWORK, number) for number in numbers]
        for container, machine in zip(containers, machines):
            start_pod(container, machine, pod)
        # DNS learns of pods only after their start.
        name_hosts(
            folder,
            {"holdfast": machines[0].address} | {host: machine.address for host, machine in zip(hosts, machines)},
        )
        for container, host in zip(containers, hosts):
            container.execute("holdfast", "status", "--wait=120", "--strict")
            url = "{scheme}://{0}:{port}{path}".format(host, **pod["containers"][0]["readinessProbe"]["httpGet"])
            expect(urllib.request.urlopen(url, context=ssl.create_default_context(cafile=authority)).status, 200)
        password = password or containers[0].execute("holdfast", "user", "add", "admin", "--superuser")
        with psycopg.connect(
            "postgresql://admin@holdfast/postgres?sslmode=verify-full", password=password, sslrootcert=authority
        ) as db:
            db.execute("CREATE TABLE IF NOT EXISTS starts (id int); INSERT INTO starts VALUES (1)")
            expect(db.execute("SELECT count(*) FROM starts").fetchone(), (start,))
        kafka = {
            "bootstrap.servers": "holdfast",
            "security.protocol": "SASL_SSL",
            "ssl.ca.location": authority,
            "sasl.mechanism": "PLAIN",
            "sasl.username": "admin",
            "sasl.password": password,
        }
        expect(sorted(broker.host for broker in AdminClient(kafka).list_topics(timeout=30).brokers.values()), hosts)
        for container in containers:
            container.stop()
