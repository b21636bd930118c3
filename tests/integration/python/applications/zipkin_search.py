"""Sends spans to Zipkin, which stores them in a server that speaks CQL, and searches them.

    applications/zipkin_search.py JAR FOLDER CQL_ADDRESS...

JAR is the server of Zipkin. It gets a free port, and stops at the end. FOLDER is for its log. Zipkin creates its tables
and SASI indexes itself."""

import json
import os
import pathlib
import subprocess
import sys
import time
import urllib.error
import urllib.parse
import urllib.request

from helpers.checks import expect, free_port, say, soon

START_LIMIT_S = 180
REQUEST_LIMIT_S = 30


class Zipkin:
    """A running server of Zipkin. The methods send requests to it."""

    def __init__(self, jar, folder, cql):
        self.port = free_port()
        settings = {
            "STORAGE_TYPE": "cassandra3",
            "CASSANDRA_CONTACT_POINTS": ",".join(cql),
            "CASSANDRA_ENSURE_SCHEMA": "true",
            "QUERY_PORT": str(self.port),
            "SELF_TRACING_ENABLED": "false",
        }
        with open(folder / "zipkin.log", "wb") as log:
            self.process = subprocess.Popen(
                ["java", "-Xmx512m", "-jar", jar],
                env={**os.environ, **settings},
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )

    def request(self, path, body=None):
        request = urllib.request.Request(
            f"http://127.0.0.1:{self.port}{path}", body, {"Content-Type": "application/json"}
        )
        with urllib.request.urlopen(request, timeout=REQUEST_LIMIT_S) as answer:
            text = answer.read()
        return json.loads(text) if text else None

    def is_healthy(self):
        expect(self.process.poll(), None, "the exit code of Zipkin")
        try:
            return self.request("/health")["status"] == "UP"
        except (urllib.error.URLError, ConnectionError):
            return False

    def send(self, spans):
        self.request("/api/v2/spans", json.dumps(spans).encode())

    def search(self, **query):
        """Returns the ids of the traces that a search finds."""
        found = self.request("/api/v2/traces?" + urllib.parse.urlencode(query))
        return sorted({span["traceId"].lstrip("0") for trace in found for span in trace})


def span(trace, name, service, duration, annotations, tags):
    now = int(time.time() * 1_000_000)
    return {
        "traceId": trace.rjust(16, "0"),
        "id": trace.rjust(16, "0"),
        "name": name,
        "timestamp": now,
        "duration": duration,
        "localEndpoint": {"serviceName": service},
        "annotations": [{"timestamp": now, "value": value} for value in annotations],
        "tags": tags,
    }


def use(zipkin):
    soon("Zipkin is healthy", zipkin.is_healthy, START_LIMIT_S)
    say("Zipkin is running")
    zipkin.send(
        [
            span("a", "get", "web", 5_000, ["cache miss"], {"http.path": "/orders", "error": "500"}),
            span("b", "post", "web", 50_000, [], {"http.path": "/orders"}),
            span("c", "get", "shop", 500_000, ["cache miss"], {"http.path": "/items"}),
        ]
    )
    # Zipkin answers before it has stored the spans.
    soon("all traces are found", lambda: zipkin.search() == ["a", "b", "c"])
    expect(zipkin.request("/api/v2/services"), ["shop", "web"], "services")
    expect(zipkin.request("/api/v2/spans?serviceName=web"), ["get", "post"], "names of spans")

    searches = [
        ({"serviceName": "web"}, ["a", "b"]),
        ({"serviceName": "web", "spanName": "get"}, ["a"]),
        ({"annotationQuery": "cache miss"}, ["a", "c"]),
        ({"annotationQuery": "http.path=/orders"}, ["a", "b"]),
        ({"annotationQuery": "http.path"}, ["a", "b", "c"]),
        ({"annotationQuery": "http.path=/ord"}, []),
        ({"annotationQuery": "http.path=/orders and error"}, ["a"]),
        ({"serviceName": "shop", "annotationQuery": "cache miss"}, ["c"]),
        ({"serviceName": "web", "minDuration": 20_000}, ["b"]),
        ({"serviceName": "web", "minDuration": 1_000, "maxDuration": 20_000}, ["a"]),
    ]
    for query, traces in searches:
        expect(zipkin.search(**query), traces, str(query))
    say(f"{len(searches)} searches have found the expected traces")


def main():
    jar, folder, *cql = sys.argv[1:]
    zipkin = Zipkin(jar, pathlib.Path(folder), cql)
    try:
        use(zipkin)
    finally:
        zipkin.process.kill()
        zipkin.process.wait()


if __name__ == "__main__":
    main()
