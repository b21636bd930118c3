"""The Cassandra driver logs in with a certificate or a password. The certificates are in the folder HOLDFAST_TLS, and
that of `worker` belongs to the superuser `admin`.

Argument: the password of `admin`."""

import os
import ssl
import sys

from cassandra.auth import PlainTextAuthProvider
from cassandra.cluster import NoHostAvailable

from helpers.common import cluster, expect, refused, say

FOLDER = os.environ["HOLDFAST_TLS"]


def roles(certificate, **options):
    """Returns the names of all roles, which only `admin` may read."""
    context = ssl.create_default_context(cafile=f"{FOLDER}/ca.pem")
    context.check_hostname = False
    context.load_cert_chain(f"{FOLDER}/{certificate}.pem", f"{FOLDER}/{certificate}.key")
    with cluster(ssl_context=context, **options) as connected:
        return [row.role for row in connected.connect().execute("SELECT role FROM system_auth.roles")]


expect(roles("worker"), ["admin"])
# The certificate `server` belongs to no role.
refused(lambda: roles("server"), NoHostAvailable, "AuthenticationFailed")
expect(roles("server", auth_provider=PlainTextAuthProvider("admin", sys.argv[1])), ["admin"])
say("done")
