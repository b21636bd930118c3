"""Tasks for Procrastinate. As a program, this file defers their jobs."""

import contextlib
import os
import time

import procrastinate
import psycopg

app = procrastinate.App(connector=procrastinate.PsycopgConnector())


@app.task(name="record")
def record(number):
    with psycopg.connect() as db:
        db.execute("INSERT INTO runs VALUES (%s)", [number])


@app.task(name="flaky", retry=2, pass_context=True)
def flaky(context, failures):
    if context.job.attempts < failures:
        raise RuntimeError("not yet")


@app.task(name="append")
def append(number):
    time.sleep(0.05)
    with open(os.environ["RUNS_FILE"], "a") as runs:
        runs.write(f"{number}\n")


def defer_appends(count):
    with app.open():
        append.batch_defer(*({"number": number} for number in range(count)))


if __name__ == "__main__":
    with app.open():
        record.batch_defer(*({"number": number} for number in range(20)))
        for number in range(20, 25):
            record.configure(lock="one at a time").defer(number=number)
        for _ in range(2):
            with contextlib.suppress(procrastinate.exceptions.AlreadyEnqueued):
                record.configure(queueing_lock="only once").defer(number=25)
        app.job_manager.cancel_job_by_id(record.configure(schedule_in={"days": 1}).defer(number=-1))
        flaky.defer(failures=1)
        flaky.defer(failures=9)
