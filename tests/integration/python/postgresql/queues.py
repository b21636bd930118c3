"""Runs the jobs of Procrastinate or River on three nodes while the leader is killed, and checks that each runs exactly
once.

The arguments are the name of the queue, the path of its installation, and the addresses of the nodes. Each node has one
worker. A job appends its number to a file, so a second run shows even if the database forgets the first."""

import collections
import contextlib
import os
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

import psycopg

from helpers.checks import change_cluster, end_if_hanging, expect, output_of, say, soon

NAME, INSTALLED, *ADDRESSES = sys.argv[1:]
PROJECTS = Path(__file__).resolve().parents[3] / "applications/sql-frameworks"
DATABASE = f"{NAME}_failover"
JOBS = 300


class Queue(NamedTuple):
    """Holds the commands and the SQL of a queue."""

    migrate: list
    enqueue: list
    work: list
    # Lists the id, the number and the state of each job.
    jobs: str
    # The state of a job that a worker has taken, and that of a job that has succeeded.
    states: tuple
    # Gives a taken job back.
    release: str


def procrastinate():
    command = [INSTALLED, "-m", "procrastinate", "--app=jobs.app"]
    return Queue(
        [*command, "schema", "--apply"],
        [INSTALLED, "-c", f"import jobs; jobs.defer_appends({JOBS})"],
        [*command, "worker", "--concurrency=3", "--fetch-job-polling-interval=0.5"],
        "SELECT id, (args ->> 'number')::int, status::text FROM procrastinate_jobs",
        ("doing", "succeeded"),
        "SELECT procrastinate_retry_job_v2(%s, now(), NULL, NULL, NULL)",
    )


def river():
    return Queue(
        [INSTALLED, "up"],
        [INSTALLED, "enqueue", str(JOBS)],
        [INSTALLED, "append"],
        "SELECT id, (args ->> 'Number')::int, state::text FROM river_job",
        ("running", "completed"),
        "UPDATE river_job SET state = 'available' WHERE id = %s",
    )


def variables(first):
    """Returns the variables that make a client try all nodes, beginning with the one at this position."""
    hosts, ports = zip(*(address.rsplit(":", 1) for address in ADDRESSES[first:] + ADDRESSES[:first]))
    return {"PGHOST": ",".join(hosts), "PGPORT": ",".join(ports), "PGUSER": "postgres", "PGDATABASE": DATABASE}


def execute(query, parameters=None, **options):
    with psycopg.connect(autocommit=True, **options) as db:
        cursor = db.execute(query, parameters)
        return cursor.fetchall() if cursor.description else None


class Workers:
    """Keeps one worker for each node running, as a process manager does."""

    def __init__(self, command):
        self.command, self.processes = command, {}

    def revive(self):
        for node in range(len(ADDRESSES)):
            if node not in self.processes or self.processes[node].poll() is not None:
                environment = os.environ | variables(node)
                self.processes[node] = subprocess.Popen(
                    self.command, env=environment, stdin=subprocess.DEVNULL, stdout=sys.stderr
                )

    def close(self):
        """Waits until each worker has finished its jobs and has ended."""
        for process in self.processes.values():
            process.terminate()
        for process in self.processes.values():
            process.wait()


def main(queue, runs_file):
    def runs():
        return collections.Counter(map(int, runs_file.read_text().split()))

    def work_until(what, is_reached):
        soon(what, lambda: workers.revive() or is_reached(), 240)

    def is_drained():
        with contextlib.suppress(psycopg.OperationalError):
            return all(state in queue.states for _, _, state in execute(queue.jobs))
        return False

    runs_file.touch()
    os.environ.update(
        variables(0), RUNS_FILE=str(runs_file), PYTHONPATH=str(PROJECTS / NAME), PROCRASTINATE_LOG_LEVEL="error"
    )
    execute(f"DROP DATABASE IF EXISTS {DATABASE}", dbname="postgres")
    execute(f"CREATE DATABASE {DATABASE}", dbname="postgres")
    output_of(*queue.migrate)
    output_of(*queue.enqueue)
    with contextlib.closing(Workers(queue.work)) as workers:
        work_until("the first jobs run", lambda: len(runs()) >= JOBS // 6)
        before = len(runs())
        change_cluster("kill the leader")
        assert before < JOBS // 2, "the failure comes too late"
        work_until("the workers take all jobs", is_drained)
    # A worker that loses its connection during a commit does not learn which job it has taken, or cannot report the end
    # of a job. Both queues leave such jobs to a timer. The test gives those back that have not run.
    done = runs()
    taken = {job: number for job, number, state in execute(queue.jobs) if state == queue.states[0]}
    released = [job for job, number in taken.items() if number not in done]
    assert len(taken) < JOBS // 10, f"{len(taken)} jobs have no end"
    for job in released:
        execute(queue.release, [job])
    with contextlib.closing(Workers(queue.work)) as workers:
        if released:
            work_until("the released jobs run", is_drained)
    expect(runs(), collections.Counter(range(JOBS)), "the runs of each job")
    expect(sorted(number for _, number, _ in execute(queue.jobs)), list(range(JOBS)), "the stored jobs")
    print(f"{len(taken)} jobs had no end, and {len(released)} of them had not run", file=sys.stderr)


end_if_hanging()
with tempfile.TemporaryDirectory() as folder:
    main(globals()[NAME](), Path(folder) / "runs")
say("done")
