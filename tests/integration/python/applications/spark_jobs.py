"""Runs Spark jobs, for `cargo xtask application spark`.

The arguments are `examples/spark.py`, the folder with the connectors, and a folder for logs. Variables such as
HOLDFAST_S3 list the addresses of all nodes. Of several nodes, the first one leads the files' Raft group and is killed."""

import os
import pathlib
import signal
import subprocess
import sys
import time

from helpers.checks import expect, say

EXAMPLE, JARS, FOLDER = map(pathlib.Path, sys.argv[1:])
STREAM = pathlib.Path(__file__).with_name("spark_stream.py")
PIDS = [int(pid) for pid in os.environ["HOLDFAST_PIDS"].split(",")]
EXAMPLE_OUTPUT = [f"{scheme} [10, 20, 30, 40, 50]" for scheme in ["hdfs", "s3a", "gs", "webhdfs"]]
EXAMPLE_OUTPUT += ["Alice coffee 30", "Alice tea 10", "Bob coffee 20", "Bob tea 40"]


def configure():
    """Returns the settings of Spark, and changes the variables to the addresses that the jobs use."""
    settings = {"master": "local[2]", "ui.enabled": "false", "sql.shuffle.partitions": 2}
    # A local master would wait for ever for an executor on the nodes that own some rows of CQL.
    settings["locality.wait"] = 0
    settings["jars"] = ",".join(map(str, sorted(JARS.glob("*.jar"))))
    os.environ.update(PYSPARK_PYTHON=sys.executable, SPARK_LOCAL_IP="127.0.0.1")
    # These clients know one address, so they get the last node, which stays alive.
    for variable in ["HOLDFAST_S3", "HOLDFAST_GCS", "HOLDFAST_WEBHDFS"]:
        os.environ[variable] = os.environ[variable].split(",")[-1]
    if len(PIDS) > 1:
        nodes = {f"node{number}": address for number, address in enumerate(os.environ["HOLDFAST_HDFS"].split(","))}
        os.environ["HOLDFAST_HDFS"] = settings["hadoop.dfs.nameservices"] = "holdfast"
        settings["hadoop.dfs.ha.namenodes.holdfast"] = ",".join(nodes)
        settings |= {f"hadoop.dfs.namenode.rpc-address.holdfast.{name}": address for name, address in nodes.items()}
        provider = "org.apache.hadoop.hdfs.server.namenode.ha.ConfiguredFailoverProxyProvider"
        settings["hadoop.dfs.client.failover.proxy.provider.holdfast"] = provider
    return settings


def submit(name, *job, triggers=None, status=0):
    """Runs a job, checks its exit status, and returns the lines that it printed.

    `triggers` maps texts to functions. The first line of Spark's log with a text calls its function with the job."""
    command = [pathlib.Path(sys.executable).with_name("spark-submit")]
    command += [word for key, value in SETTINGS.items() for word in ["--conf", f"spark.{key}={value}"]]
    log_path, output_path, triggers = FOLDER / f"{name}.log", FOLDER / f"{name}.out", dict(triggers or {})
    started = time.monotonic()
    with log_path.open("w", buffering=1) as log, output_path.open("w") as output:
        with subprocess.Popen([*command, *job], cwd=FOLDER, stdout=output, stderr=subprocess.PIPE, text=True) as spark:
            for line in spark.stderr:
                for text in [text for text in triggers if text in line]:
                    triggers.pop(text)(spark)
                log.write(line)
    expect(spark.returncode, status, f"the exit status (see {output_path} and {log_path})")
    expect(list(triggers), [], f"texts that {log_path} lacks")
    say(f"{name}: {time.monotonic() - started:.0f} s")
    return output_path.read_text().splitlines()


def run_example_twice():
    for name in ["example", "example-again"]:
        expect(submit(name, EXAMPLE), EXAMPLE_OUTPUT)


def kill_node_during_commit():
    """Kills the first node when Spark starts to commit the job that writes through HDFS."""
    times = []

    def kill(_):
        os.kill(PIDS[0], signal.SIGKILL)
        times.append(time.monotonic())

    triggers = {"Start to commit write Job": kill, "committed. Elapsed time": lambda _: times.append(time.monotonic())}
    expect(submit("example-with-killed-node", EXAMPLE, triggers=triggers), EXAMPLE_OUTPUT)
    killed, committed = times
    # Without an election, the commit takes some milliseconds.
    assert committed - killed > 0.2, "the commit ended before the node was killed"
    say(f"the commit ended {committed - killed:.1f} s after the node was killed")


def restart_stream():
    """Kills a streaming job before its sink commits a batch, and then between that commit and the checkpoint's."""
    for name, arguments, text in [
        ("stream-killed-in-batch", ["fill"], "Committed offsets for batch 2"),
        ("stream-killed-after-sink", [], "Committed batch 5"),
    ]:
        submit(name, STREAM, *arguments, triggers={text: subprocess.Popen.kill}, status=-signal.SIGKILL)
    expect(submit("stream-to-the-end", STREAM), ["1000 records, 0 lost, 0 doubled"])


SETTINGS = configure()
if len(PIDS) == 1:
    run_example_twice()
else:
    kill_node_during_commit()
    restart_stream()
