"""Runs moto's S3 server: `helpers/moto_s3.py HOST PORT BUCKET`.

moto keeps its objects in memory, so a restart of the process would lose them. Instead, each line on standard input
opens or closes the port: `start` or `stop`. The program prints `done` after each line.
"""

import logging
import sys
import threading

from moto.moto_server.werkzeug_app import DomainDispatcherApplication, create_backend_app
from werkzeug.serving import make_server
from werkzeug.test import Client

host, port, bucket = sys.argv[1:]
logging.getLogger("werkzeug").setLevel(logging.ERROR)
application = DomainDispatcherApplication(create_backend_app)
assert Client(application).put(f"/{bucket}", base_url=f"http://{host}:{port}").status_code == 200

for line in sys.stdin:
    if line.strip() == "start":
        server = make_server(host, int(port), application, threaded=True)
        thread = threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True)
        thread.start()
    else:
        server.shutdown()
        thread.join()
    print("done", flush=True)
