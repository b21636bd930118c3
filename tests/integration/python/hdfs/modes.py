"""Checks that owners and modes decide through WebHDFS as they do in HDFS, and that private files are private in S3 too.

The arguments are the superuser and the password of all users. `ann` and `bob` have all grants on the bucket `lake`. Without a
password, the server is HDFS, which believes the names of its clients."""

import os
import sys

import requests

from helpers import s3_checks
from helpers.checks import expect, say

ADMIN, *PASSWORD = sys.argv[1:]
URL = f"http://{os.environ.get('GOLDEN_PEER_WEBHDFS') or os.environ['HOLDFAST_WEBHDFS']}/webhdfs/v1/lake"
METHODS = {
    "PUT": "CREATE MKDIRS RENAME SETOWNER SETPERMISSION SETTIMES",
    "POST": "APPEND TRUNCATE CONCAT",
    "DELETE": "DELETE",
}
OWNER, OTHER = ("eve", "bob") if not PASSWORD else ("ann", "bob")


def send(user, op, path, **query):
    method = next((method for method, ops in METHODS.items() if op in ops.split()), "GET")
    login = (user, *PASSWORD) if PASSWORD else None
    body = b"text" if op in ("CREATE", "APPEND") else None
    query = {"op": op, "user.name": user, **query}
    return requests.request(method, f"{URL}/{path}", params=query, auth=login, data=body, timeout=30)


def allowed(user, op, path, **query):
    response = send(user, op, path, **query)
    assert response.ok or "AccessControlException" in response.text, (op, path, response.text)
    assert response.text != '{"boolean":false}', (op, path)
    return response.ok


def make(path, mode, user=OWNER):
    assert allowed(user, "MKDIRS" if path.endswith("/") else "CREATE", path.rstrip("/"), permission=mode)
    # The server's umask applies to the mode of a new path.
    assert allowed(user, "SETPERMISSION", path.rstrip("/"), permission=mode)


def operations_of_other(directory_mode, file_mode):
    """Returns what another user may do with a file and its directory."""
    found = []
    for number, (name, op, target, query) in enumerate(
        [
            ("stat", "GETFILESTATUS", "/f", {}),
            ("list", "LISTSTATUS", "", {}),
            ("read", "OPEN", "/f", {}),
            ("access", "CHECKACCESS", "/f", {"fsaction": "rw-"}),
            ("append", "APPEND", "/f", {}),
            ("truncate", "TRUNCATE", "/f", {"newlength": 0}),
            ("touch", "SETTIMES", "/f", {"modificationtime": 5}),
            ("overwrite", "CREATE", "/f", {"overwrite": "true"}),
            ("create", "CREATE", "/a/new", {}),
            ("mkdir", "MKDIRS", "/new", {}),
            ("delete", "DELETE", "/f", {}),
            ("rename", "RENAME", "/f", {"destination": f"/lake/moved-{directory_mode}-{file_mode}"}),
            ("chmod", "SETPERMISSION", "/f", {"permission": 777}),
            ("chown", "SETOWNER", "/f", {"owner": OTHER}),
            ("count", "GETCONTENTSUMMARY", "", {}),
            ("remove", "DELETE", "", {"recursive": "true"}),
        ]
    ):
        directory = f"{directory_mode}-{file_mode}-{number}"
        make(f"{directory}/", directory_mode)
        make(f"{directory}/f", file_mode)
        found += [name] * allowed(OTHER, op, directory + target, **query)
    return " ".join(found)


make("/", 777, ADMIN)
for modes, wanted in {
    (700, 666): "",
    (711, 644): "stat read",
    (755, 600): "stat list count",
    (755, 666): "stat list read access append truncate touch count",
    (733, 644): "stat read create mkdir delete rename",
    (777, 600): "stat list create mkdir delete rename count remove",
    (1777, 644): "stat list read create mkdir count",
}.items():
    expect(operations_of_other(*modes), wanted, f"modes {modes}")

# The owner of a directory cannot remove or count what another user keeps private in it.
for path, mode, user in [("outer/", 777, OTHER), ("outer/inner/", 700, OWNER), ("outer/inner/f", 644, OWNER)]:
    make(path, mode, user)
assert not allowed(OTHER, "DELETE", "outer", recursive="true") and not allowed(OTHER, "GETCONTENTSUMMARY", "outer")
assert not allowed(OWNER, "SETOWNER", "outer/inner", owner=OTHER)
assert not allowed(OWNER, "SETOWNER", "outer/inner", group="strangers")

if PASSWORD:
    for path, mode in [("outer/open", 644), ("outer/private", 600)]:
        make(path, mode)
    s3 = s3_checks.client(login=(OTHER, *PASSWORD))
    for query in [{}, {"StartAfter": "outer/inner/a"}]:
        keys = [item["Key"] for item in s3.list_objects_v2(Bucket="lake", Prefix="outer/", **query)["Contents"]]
        expect([key for key in keys if not key.endswith("/")], ["outer/open", "outer/private"])
    s3_checks.fails("AccessDenied", s3.list_objects_v2, Bucket="lake", Prefix="outer/inner/")
    for key in ["outer/private", "outer/inner/f"]:
        for call in [s3.get_object, s3.put_object, s3.delete_object]:
            s3_checks.fails("AccessDenied", call, Bucket="lake", Key=key)
        s3_checks.fails("AccessDenied", s3.copy_object, Bucket="lake", Key="copy", CopySource=f"lake/{key}")
    expect(s3.get_object(Bucket="lake", Key="outer/open")["Body"].read(), b"text")
    s3.put_object(Bucket="lake", Key="755-600-0/of-s3")

    # No write through S3 opens what is private.
    own = s3_checks.client(login=(OWNER, *PASSWORD))
    for key in ["outer/private", "outer/inner/"]:
        own.put_object(Bucket="lake", Key=key)
    s3_checks.fails("AccessDenied", own.delete_object, Bucket="lake", Key="outer/inner/")
    assert not allowed(OTHER, "OPEN", "outer/private") and not allowed(OTHER, "LISTSTATUS", "outer/inner")

    # A directory of S3 has no owner, and a new time gives it none.
    s3.put_object(Bucket="lake", Key="of-s3/a")
    assert allowed(OTHER, "SETTIMES", "of-s3", modificationtime=5) and allowed(OWNER, "CREATE", "of-s3/b")

    # A role is a group.
    assert allowed(ADMIN, "SETOWNER", "outer/private", group="staff")
    assert allowed(OWNER, "SETPERMISSION", "outer/private", permission=640) and allowed(OTHER, "OPEN", "outer/private")
assert allowed(ADMIN, "DELETE", "outer", recursive="true")
say("done")
