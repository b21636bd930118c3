"""kazoo with users: SASL DIGEST-MD5, the scheme `digest`, and permissions on znodes.

HOLDFAST_PASSWORD is the password of all users: the superuser `admin`, `ann`, who may read and write `/ann`, and `ben`,
who may only read it."""

import os

from kazoo.exceptions import AuthFailedError, NoAuthError, SessionClosedRequireSaslError
from kazoo.handlers.threading import KazooTimeoutError
from kazoo.security import ACL, Id, Permissions

from helpers.common import expect, refused, say, zookeeper

PASSWORD = os.environ["HOLDFAST_PASSWORD"]


def sasl(name, password=PASSWORD):
    return zookeeper(sasl_options={"mechanism": "DIGEST-MD5", "username": name, "password": password})


def digest(name, password=PASSWORD):
    return zookeeper(auth_data=[("digest", f"{name}:{password}")])


admin = sasl("admin")
admin.create("/ann")
admin.create("/other")
for log_in in (sasl, digest):
    ann, ben = log_in("ann"), log_in("ben")
    path = f"/ann/{log_in.__name__}"
    expect(ann.create(path, b"one"), path)
    expect(ben.get(path)[0], b"one")
    refused(lambda: ben.set(path, b"two"), NoAuthError)
    refused(lambda: ben.create("/ann/ben"), NoAuthError)
    refused(lambda: ann.get("/other"), NoAuthError)
    refused(lambda: ann.create("/ann-too"), NoAuthError)

# Access control lists apply in addition to the permissions.
ann, ben = sasl("ann"), sasl("ben")
own = ACL(Permissions.ALL, Id("sasl", "ann"))
for name, identity in (("named", Id("sasl", "ann")), ("auth", Id("auth", ""))):
    ann.create(f"/ann/{name}", b"secret", acl=[ACL(Permissions.ALL, identity)])
    expect(ann.get_acls(f"/ann/{name}")[0], [own])
    expect(ann.get(f"/ann/{name}")[0], b"secret")
    refused(lambda: ben.get(f"/ann/{name}"), NoAuthError)
    expect(admin.get(f"/ann/{name}")[0], b"secret")

# If the server answers quickly, kazoo reports a failed login as a timeout of its start.
refused(lambda: sasl("ann", "wrong").exists("/ann"), (AuthFailedError, KazooTimeoutError))
refused(lambda: digest("ann", "wrong").exists("/ann"), SessionClosedRequireSaslError)
refused(lambda: zookeeper().exists("/"), SessionClosedRequireSaslError)
say("done")
