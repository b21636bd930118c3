"""librdkafka connects with TLS, and logs in with a certificate or a password. The certificates are in the folder
HOLDFAST_TLS, and that of `worker` belongs to the superuser `admin`.

Arguments: the password of `admin`, and the addresses of two further listeners, with and without TLS."""

import os
import sys

from helpers.checks import expect, say
from helpers.kafka_checks import admin, consumer, fails, produce, receive

FOLDER = os.environ["HOLDFAST_TLS"]
TLS = {
    "security_protocol": "ssl",
    "ssl_ca_location": f"{FOLDER}/ca.pem",
    "ssl_endpoint_identification_algorithm": "none",
}
CERTIFIED = {**TLS, "ssl_certificate_location": f"{FOLDER}/worker.pem", "ssl_key_location": f"{FOLDER}/worker.key"}
SASL = {
    **TLS,
    "security_protocol": "sasl_ssl",
    "sasl_mechanism": "PLAIN",
    "sasl_username": "admin",
    "sasl_password": sys.argv[1],
}

values = [os.urandom(size) for size in (1, 1_000, 900_000)]
produce("secret", [{"value": value} for value in values], **CERTIFIED)
reader = consumer("g", **SASL)
reader.subscribe(["secret"])
expect([message.value() for message in receive(reader, len(values))], values)
reader.close()
for options in ({}, TLS):
    fails(lambda: admin(**options).list_topics(timeout=1), "_TRANSPORT")
PLAINTEXT = {**SASL, "security_protocol": "sasl_plaintext"}
for listener, right, wrong in (sys.argv[2], SASL, PLAINTEXT), (sys.argv[3], PLAINTEXT, SASL):
    produce("secret", [{"value": b"v"}], bootstrap_servers=listener, **right)
    fails(lambda: admin(bootstrap_servers=listener, **wrong).list_topics(timeout=1), "_TRANSPORT")
say("done")
