"""Writes or checks many small objects in 100 directories. The arguments are an action, the number of objects, and their size.

`HOLDFAST_S3` may list several nodes. The requests are not signed, because boto3 would take longer than the server."""

import http.client
import sys
from concurrent.futures import ThreadPoolExecutor

from helpers import s3_checks
from helpers.checks import expect, say

CLIENTS = 16
action, count, size = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
nodes = s3_checks.address().split(",")
key_of = lambda number: f"{number % 100:02}/{number}"


def ask(connection, method, path, body=None):
    connection.request(method, path, body)
    response = connection.getresponse()
    answer = response.read()
    expect(response.status, 200, f"the status of {method} {path}, with {answer[:300]}")
    return answer


def work(client):
    connection = http.client.HTTPConnection(nodes[client % len(nodes)], timeout=60)
    for number in range(client, count, CLIENTS):
        path, content = f"/many/{key_of(number)}", s3_checks.data(number, size)
        if action == "write":
            ask(connection, "PUT", path, content)
        elif number % 7 == 0:
            expect(ask(connection, "GET", path), content, path)


if action == "write":
    ask(http.client.HTTPConnection(nodes[0], timeout=60), "PUT", "/many")
else:
    s3 = s3_checks.client(nodes[0])
    expect(s3_checks.keys(s3, "many"), sorted(map(key_of, range(count))), "the keys")
    prefixes = s3.list_objects_v2(Bucket="many", Delimiter="/")["CommonPrefixes"]
    expect([entry["Prefix"] for entry in prefixes], [f"{number:02}/" for number in range(100)], "the directories")
with ThreadPoolExecutor(CLIENTS) as pool:
    list(pool.map(work, range(CLIENTS)))
say("done")
