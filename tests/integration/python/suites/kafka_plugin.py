"""A pytest plugin that runs the integration tests of kafka-python with Holdfast instead of Kafka.

`cargo xtask suite` uses it, and starts the server. The tests themselves are unchanged."""

import os

pytest_plugins = ["suites.report", "suites.time_limit"]

os.environ["KAFKA_URI"] = "kafka://" + os.environ["HOLDFAST_KAFKA"]
os.environ["KAFKA_VERSION"] = "4.3.0"
# The fixtures demand a folder with Kafka, also if they start no broker.
os.environ["KAFKA_ROOT"] = os.getcwd()
