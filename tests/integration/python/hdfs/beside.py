"""Runs a program on a real HDFS and on Holdfast: `differential`, `speed`, or `spark`.

The arguments are the program's name, the folder with Hadoop's jars, a folder for data, and the addresses of Holdfast's
nodes. HOLDFAST_PIDS has their process ids. HDFS gets as many DataNodes, in one JVM with its NameNode."""

import contextlib
import json
import os
import subprocess
import sys
import time
from pathlib import Path

PROGRAM, JARS, FOLDER, *ADDRESSES = sys.argv[1:]
SOURCES = Path(__file__).parents[2] / "java"
# Each workload of `HdfsLoad.java`, with its count. The JVM of HDFS gets faster in the first rounds, so the last one
# counts.
WORKLOADS = {"small": 5_000, "write": 1_024, "read": 1_024, "flush": 2_000}
ROUNDS = 3
RENAMED_FILES = int(os.environ.get("HOLDFAST_RENAMED_FILES", 20_000))


def java(name, *arguments):
    return ["java", "-cp", f"{JARS}/*", SOURCES / f"{name}.java", *map(str, arguments)]


@contextlib.contextmanager
def real_hdfs():
    """Yields the URI and the process id of a real HDFS."""
    with open(f"{FOLDER}/hdfs.log", "w") as log:
        command = java("HdfsPeer", len(ADDRESSES), f"{FOLDER}/hdfs")
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True) as peer:
            yield peer.stdout.readline().strip(), peer.pid


def cpu_s(pids):
    fields = [Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split() for pid in pids]
    return sum(int(it[11]) + int(it[12]) for it in fields) / os.sysconf("SC_CLK_TCK")


def resident_megabytes(pids):
    return sum(int(Path(f"/proc/{pid}/statm").read_text().split()[1]) for pid in pids) * os.sysconf("SC_PAGESIZE") >> 20


def measure(uri, pids, workload, count):
    """Returns the seconds that a workload takes, and the server's CPU seconds."""
    before = cpu_s(pids)
    output = subprocess.run(java("HdfsLoad", uri, workload, count), check=True, capture_output=True, text=True).stdout
    return json.loads(output)["seconds"], cpu_s(pids) - before


def speed(servers):
    for round_ in range(1, ROUNDS + 1):
        workloads = WORKLOADS | ({"rename-directory": RENAMED_FILES} if round_ == ROUNDS else {})
        for workload, count in workloads.items():
            results = {name: measure(*server, workload, count) for name, server in servers.items()}
            shown = (f"{name} {seconds:7.3f} s, CPU {cpu:6.2f} s" for name, (seconds, cpu) in results.items())
            print(f"round {round_} {workload:17}{count:8}:", "   ".join(shown), flush=True)
    print("resident:", ", ".join(f"{name} {resident_megabytes(pids)} MB" for name, (_, pids) in servers.items()))


def spark_job(session, table):
    """Writes Parquet in 400 files, appends as many, overwrites one partition, and reads all rows."""
    rows = session.range(2_000_000, numPartitions=8).selectExpr("id", "id % 50 AS day", "md5(string(id)) AS text")
    for mode in ["overwrite", "append"]:
        rows.write.partitionBy("day").parquet(table, mode)
    rows.where("day = 0").write.option("partitionOverwriteMode", "dynamic").partitionBy("day").parquet(
        table, "overwrite"
    )
    assert session.read.parquet(table).where("length(text) = 32").count() == 3_960_000


def spark(servers):
    # Only the environment of this program has the package.
    from pyspark.sql import SparkSession

    os.environ["SPARK_HOME"] = str(Path(sys.modules["pyspark"].__file__).parent)
    session = (
        SparkSession.builder.master("local[2]")
        .config(map={"spark.ui.enabled": False, "spark.ui.showConsoleProgress": False})
        .getOrCreate()
    )
    for round_ in range(1, ROUNDS + 1):
        for name, (uri, pids) in servers.items():
            began, before = time.monotonic(), cpu_s(pids)
            spark_job(session, f"{uri}/spark/table")
            print(
                f"round {round_} {name:8} {time.monotonic() - began:6.1f} s, CPU {cpu_s(pids) - before:5.2f} s",
                flush=True,
            )


with real_hdfs() as (peer_uri, peer_pid):
    own_uri = f"hdfs://{ADDRESSES[0]}"
    if PROGRAM == "differential":
        sys.exit(subprocess.run(java("HdfsDifferential", peer_uri, own_uri, 1, 40, 250)).returncode)
    run = spark if PROGRAM == "spark" else speed
    run({"HDFS": (peer_uri, [peer_pid]), "Holdfast": (own_uri, os.environ["HOLDFAST_PIDS"].split(","))})
