"""Writes, checks or deletes objects of 300 kB. The arguments are an action, the number of objects, and an optional
login."""

import sys

from botocore.exceptions import BotoCoreError, ClientError

from helpers import s3_checks
from helpers.checks import expect, say, wait_for_line
from probes import patiently

s3 = s3_checks.client(login=sys.argv[3:])
action, numbers = sys.argv[1], range(int(sys.argv[2]))
content = lambda number: s3_checks.data(number, 300_000)

if action == "write":
    patiently(lambda: s3.create_bucket(Bucket="files"))
    for number in numbers:
        patiently(lambda: s3.put_object(Bucket="files", Key=f"{number:03}", Body=content(number)))
elif action == "check":
    expect(patiently(lambda: s3_checks.keys(s3, "files")), [f"{number:03}" for number in numbers])
    for number in numbers:
        expect(s3_checks.read(s3, "files", f"{number:03}"), content(number), f"object {number}")
elif action == "miss one":
    failures = 0
    for number in numbers:
        try:
            expect(s3_checks.read(s3, "files", f"{number:03}"), content(number), f"object {number}")
        except (BotoCoreError, ClientError):
            failures += 1
    expect(failures, 1, "failed reads")
elif action == "delete":
    s3.delete_objects(Bucket="files", Delete={"Objects": [{"Key": f"{number:03}"} for number in numbers]})
elif action == "stall":
    # Begins to overwrite the objects, and never sends the end.
    connections = [s3_checks.begin("PUT", f"/files/{number:03}", {"content-length": 100 << 20}) for number in numbers]
    for connection in connections:
        connection.send(bytes(20 << 20))
    say("stalled")
    wait_for_line("end")
say("done")
