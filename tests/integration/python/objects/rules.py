"""Tests each effect on objects through each protocol that has it, with and without each permission that it needs.

The arguments are the password of all users, the audit log, and the states whose rows of the table are tested.
For each permission on objects, a user such as `no-drop` has all the others. The state `policy` tests bucket
policies with the same requests, and the user `stranger`, who has no grants."""

import itertools
import json
import os
import pathlib
import sys

from helpers import hdfs_checks, s3_checks
from helpers.checks import expect, say, soon

PASSWORD, AUDIT_LOG = sys.argv[1], pathlib.Path(sys.argv[2])
BYPASS = {"x-amz-bypass-governance-retention": "true"}
UNTIL = "2090-01-01T00:00:00Z"
OBJECTS = "/storage/v1/b/{bucket}/o"
RULE = "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/>%s</Rule></LifecycleConfiguration>"
admin, numbers = s3_checks.client(login=("admin", PASSWORD)), itertools.count()


def way(listener, method, path, body="", headers=None):
    return listener, method, path, body if isinstance(body, str) else json.dumps(body), headers or {}


def xml(*request, **options):
    """Returns a request of S3, and the same one in the XML API of GCS."""
    return [way("S3", *request, **options), way("GCS", *request, **options)]


def hdfs(method, path):
    return way("WEBHDFS", method, "/webhdfs/v1/{bucket}" + path, "new" if "data=true" in path else "")


def rpc(method, path, arguments):
    """Returns a call of `hdfs://`. The path becomes the field 1 of its arguments."""
    return way("HDFS", method, "/{bucket}" + path, arguments)


def s3_removals(headers=None):
    listed = "<Delete><Object><Key>key</Key><VersionId>{version}</VersionId></Object></Delete>"
    return [
        way("S3", "DELETE", "/{bucket}/key?versionId={version}", headers=headers),
        way("S3", "POST", "/{bucket}?delete", listed, headers),
    ]


WRITES = [*xml("PUT", "/{bucket}/key", "new"), way("GCS", "POST", f"/upload{OBJECTS}?name=key", "new")]
DELETIONS = [*xml("DELETE", "/{bucket}/key"), way("GCS", "DELETE", OBJECTS + "/key")]
BY_GENERATION = [way("GCS", "DELETE", path + "/key?generation={generation}") for path in [OBJECTS, "/{bucket}"]]
REMOVALS = s3_removals() + BY_GENERATION
MOVES = [
    way("GCS", "POST", OBJECTS + "/key/moveTo/o/new"),
    way("GCS", "POST", OBJECTS + "/new/compose", {"sourceObjects": [{"name": "key"}], "deleteSourceObjects": True}),
]
PATCHES = [way("GCS", method, OBJECTS + "/key", {"metadata": {"wrapped-key": "forged"}}) for method in ["PATCH", "PUT"]]
SHORTENING = way("S3", "PUT", "/{bucket}/key?retention", "<Retention/>", BYPASS)
FILE_WRITES = [
    hdfs("PUT", "/key?op=CREATE&overwrite=true&data=true"),
    rpc("create", "/key", {3: "writer", 4: 3, 5: True, 6: 3, 7: 1 << 26}),
]
FILE_CHANGES = [
    *FILE_WRITES,
    hdfs("POST", "/key?op=APPEND&data=true"),
    hdfs("POST", "/key?op=TRUNCATE&newlength=1"),
    rpc("truncate", "/key", {2: 0, 3: "writer"}),
    hdfs("DELETE", "/key?op=DELETE"),
    rpc("delete", "/key", {2: False}),
]
FILE_MOVES = [
    hdfs("PUT", "/key?op=RENAME&destination=/{bucket}/new"),
    *(rpc(it, "/key", {2: "/{bucket}/new"}) for it in ["rename", "rename2"]),
]
PURGES = [hdfs("DELETE", "?op=DELETE&recursive=true"), rpc("delete", "", {2: True})]
# Each row has the state of the bucket, the needed permissions, and the ways. With None, even a superuser is refused.
TABLE = [
    ("missing", "create", [*xml("PUT", "/{bucket}"), way("GCS", "POST", "/storage/v1/b", {"name": "{bucket}"})]),
    ("missing", "create write", [hdfs("PUT", "?op=MKDIRS"), rpc("mkdirs", "", {3: True}), *FILE_WRITES]),
    ("empty", "drop", [*xml("DELETE", "/{bucket}"), way("GCS", "DELETE", "/storage/v1/b/{bucket}")]),
    ("plain", "write drop", PURGES + s3_removals()),
    ("plain", "write", WRITES + DELETIONS + BY_GENERATION + FILE_CHANGES),
    ("plain", "read write", MOVES + PATCHES + FILE_MOVES),
    ("versioned", "write drop", REMOVALS),
    # Unlike a suspension in S3, this lets each write remove a version.
    ("versioned", "alter drop", [way("GCS", "PATCH", "/storage/v1/b/{bucket}", {"versioning": {"enabled": False}})]),
    (
        "versioned",
        "alter",
        [
            *xml(
                "PUT",
                "/{bucket}?versioning",
                "<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>",
            )
        ],
    ),
    ("versioned", "alter write", xml("PUT", "/{bucket}?lifecycle", RULE % "<Expiration><Days>1</Days></Expiration>")),
    (
        "versioned",
        "alter write drop",
        xml(
            "PUT",
            "/{bucket}?lifecycle",
            RULE % "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>",
        ),
    ),
    ("versioned", None, FILE_CHANGES + FILE_MOVES + PURGES),
    ("GOVERNANCE", "write drop authorize", s3_removals(BYPASS)),
    ("GOVERNANCE", "alter authorize", [SHORTENING]),
    ("GOVERNANCE", None, REMOVALS + PATCHES),
    ("COMPLIANCE", "write", WRITES + DELETIONS),
    ("COMPLIANCE", "read write", MOVES),
    ("COMPLIANCE", "write alter", [way("S3", "PUT", "/{bucket}/key", "new", {"x-amz-object-lock-legal-hold": "ON"})]),
    ("COMPLIANCE", None, [*REMOVALS, *s3_removals(BYPASS), *PATCHES, SHORTENING]),
    ("held", "alter", [way("S3", "PUT", "/{bucket}/key?legal-hold", "<LegalHold><Status>OFF</Status></LegalHold>")]),
    ("held", None, REMOVALS + s3_removals(BYPASS) + PATCHES),
]
READS = [
    *xml("GET", "/{bucket}/key"),
    *xml("PUT", "/{bucket}/copy", headers={"x-amz-copy-source": "{bucket}/key"})[:1],
    *(
        way("GCS", "GET", OBJECTS + "/key" + query)
        for query in ["", "?alt=media", "?alt=media&generation={generation}"]
    ),
    way("GCS", "POST", OBJECTS + "/key/copyTo/b/{bucket}/o/copy"),
    hdfs("GET", "/key?op=OPEN&data=true"),
    rpc("getBlockLocations", "/key", {2: 0, 3: 1}),
]
LISTS = [*xml("GET", "/{bucket}"), way("GCS", "GET", OBJECTS), hdfs("GET", "?op=LISTSTATUS"), rpc("getListing", "", {})]
MOVED_DIRECTORY = [hdfs("PUT", "/dir?op=RENAME&destination=/{bucket}/new"), rpc("rename", "/dir", {2: "/{bucket}/new"})]
EXPIRATION = "<Expiration><Days>1</Days></Expiration>"
ABORT = "<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload>"
# Each row has an action, a resource, and the requests that need both. The bucket has `key` and `dir/key`.
POLICY_TABLE = [
    ("GetObject", "/key", READS + MOVES + PATCHES + FILE_MOVES),
    ("GetObject", "/key", xml("GET", "/{bucket}/key?versionId=null")[:1]),
    ("GetObject", "/key", [way("GCS", "GET", OBJECTS + "/key?alt=media&generation={generation}")]),
    ("GetObject", "/key", [way("S3", "GET", "/{bucket}/key?attributes", "", {"x-amz-object-attributes": "ETag"})]),
    ("ListBucket", "", LISTS + MOVED_DIRECTORY),
    ("ListBucket", "", [way("S3", "GET", "/{bucket}?versions"), way("GCS", "GET", OBJECTS + "?versions=true")]),
    ("GetObjectTagging", "/key", MOVES[:1] + FILE_MOVES),
    ("GetObjectTagging", "/dir/key", MOVED_DIRECTORY),
    ("AbortMultipartUpload", "/key", [way("S3", "PUT", "/{bucket}?lifecycle", RULE % ABORT)]),
    ("DeleteObject", "/key", [*s3_removals(), way("S3", "PUT", "/{bucket}?lifecycle", RULE % EXPIRATION)]),
    ("PutObject", "/key", WRITES + PATCHES + FILE_CHANGES[:-2]),
    ("PutObject", "/new", MOVES + FILE_MOVES),
    ("DeleteObject", "/key", DELETIONS + BY_GENERATION + MOVES + FILE_CHANGES[-2:] + FILE_MOVES + PURGES),
    ("DeleteObjectVersion", "/key", s3_removals()),
    ("GetObject", "/dir/key", MOVED_DIRECTORY),
    ("DeleteObject", "/dir/key", [*MOVED_DIRECTORY, hdfs("DELETE", "/dir?op=DELETE&recursive=true")]),
    ("PutObject", "/new/*.exe", MOVED_DIRECTORY),
]


def call(user, method, arguments):
    """Calls `hdfs://`. Returns the status that WebHDFS has for the outcome, and the answer."""
    with hdfs_checks.Rpc(token=hdfs_checks.delegation_token(user, PASSWORD)) as connection:
        try:
            return 200, connection.call(method, arguments)
        except hdfs_checks.RpcError as error:
            return {"AccessControlException": 403, "UnsupportedOperationException": 400}[
                error.java_class.split(".")[-1]
            ], error


def send(user, request, names):
    listener, method, path, body, headers = request
    for name, value in names.items():
        path, body = (text.replace("{%s}" % name, value) for text in (path, body))
        headers = {header: text.replace("{%s}" % name, value) for header, text in headers.items()}
    if listener == "HDFS":
        return call(user, method, {1: path} | {int(number): value for number, value in json.loads(body).items()})
    if listener == "S3":
        headers = headers | s3_checks.content_md5(body.encode())
        headers = s3_checks.signed(method, path, (user, PASSWORD), headers)
    else:
        headers = headers | {"authorization": f"Bearer {user}:{PASSWORD}"}
    response = s3_checks.send(method, path, headers, body.encode(), os.environ[f"HOLDFAST_{listener}"])
    return 403 if b"<Code>AccessDenied<" in response.body else response.status, response.body


def prepare(state):
    """Returns the names of a new bucket in this state, and of the version of its object `key`."""
    names = {"bucket": f"rules-{next(numbers)}"}
    if state != "missing":
        admin.create_bucket(Bucket=names["bucket"], ObjectLockEnabledForBucket=state == "held" or state.isupper())
    if state == "versioned":
        admin.put_bucket_versioning(Bucket=names["bucket"], VersioningConfiguration={"Status": "Enabled"})
    if state not in ["missing", "empty"]:
        lock = {"ObjectLockMode": state, "ObjectLockRetainUntilDate": UNTIL} if state.isupper() else {}
        lock |= {"ObjectLockLegalHoldStatus": "ON"} if state == "held" else {}
        names["version"] = admin.put_object(Bucket=names["bucket"], Key="key", Body=b"precious", **lock).get(
            "VersionId", "null"
        )
        names["generation"] = json.loads(send("admin", way("GCS", "GET", OBJECTS + "/key"), names)[1])["generation"]
    return names


def contents(names):
    paths = [
        OBJECTS + "?versions=true",
        *("/{bucket}" + it for it in ["?versioning", "?lifecycle", "/key?retention", "/key?legal-hold"]),
    ]
    return [
        status == 200 and body for status, body in (send("admin", way("GCS", "GET", path), names) for path in paths)
    ]


def is_audited(user, bucket):
    return any(
        f'"{user}"' in line and f":{bucket}/" in line and "refused" in line
        for line in AUDIT_LOG.read_text().splitlines()
    )


def check_policy(action, resource, request):
    """Checks that a Deny overrides both grants and an Allow, and that the Allow alone permits the request."""
    names = prepare("plain")
    admin.put_object(Bucket=names["bucket"], Key="dir/key", Body=b"precious")
    arn = f"arn:aws:s3:::{names['bucket']}"
    stranger = {"AWS": "arn:aws:iam:::user/stranger"}
    allow = {"Effect": "Allow", "Principal": stranger, "Action": "s3:*", "Resource": [arn, f"{arn}/*"]}
    conditions = {"Bool": {"aws:SecureTransport": "false"}, "IpAddress": {"aws:SourceIp": "127.0.0.0/8"}}
    deny = {"Effect": "Deny", "Principal": "*", "Action": f"s3:{action}", "Resource": arn + resource}
    before = contents(names)[0]
    admin.put_bucket_policy(
        Bucket=names["bucket"], Policy=json.dumps({"Statement": [allow, deny | {"Condition": conditions}]})
    )
    for user in ["admin", "stranger"]:
        expect(send(user, request, names)[0], 403, f"{user}, {action}: {request}")
    admin.put_bucket_policy(Bucket=names["bucket"], Policy=json.dumps({"Statement": allow}))
    expect(contents(names)[0], before, f"{action}: {request} was refused")
    status, body = send("stranger", request, names)
    assert status < 300, (action, request, status, body)


def check_page():
    """Checks that an Allow for everybody does not let a web page post a form, even one in another bucket."""
    bucket = prepare("plain")["bucket"]
    allow = {"Effect": "Allow", "Principal": "*", "Action": "s3:PutObject", "Resource": f"arn:aws:s3:::{bucket}/*"}
    admin.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": allow}))
    field = '--x\r\nContent-Disposition: form-data; name="%s"\r\n\r\nkey\r\n'
    form = (field % "key" + field % "file" + "--x--\r\n").encode()
    own = f"http://{os.environ['HOLDFAST_S3']}"
    for origin, status in [({"origin": "http://other.example"}, 403), ({"origin": own}, 403), ({}, 204)]:
        headers = origin | {"content-type": "multipart/form-data; boundary=x"}
        expect(s3_checks.send("POST", f"/{bucket}", headers, form).status, status, f"a form with {origin}")


def check_leaks():
    """Checks that a user learns nothing about the keys that a policy does not let that user read."""
    names = prepare("plain")
    arn = f"arn:aws:s3:::{names['bucket']}"
    for key in ["open/key", "secret/dir/key"]:
        admin.put_object(Bucket=names["bucket"], Key=key, Body=b"", Metadata={"about": f"about {key}"})

    def store(*statements):
        written = [dict(zip(["Effect", "Action", "Resource"], it), Principal="*") for it in statements]
        admin.put_bucket_policy(Bucket=names["bucket"], Policy=json.dumps({"Statement": written}))

    all_but_secrets = [("Allow", "s3:GetObject", f"{arn}/*"), ("Deny", "s3:*", f"{arn}/secret/*")]
    for statements in [all_but_secrets, [("Allow", "s3:GetObject", f"{arn}/*.jpg")]]:
        store(*statements)
        for path in ["/secret/dir/key", "/secret/dir/missing", "/secret/dir"]:
            expect(send("stranger", hdfs("GET", f"{path}?op=GETFILESTATUS"), names)[0], 403, f"{statements}: {path}")
    expect(send("stranger", way("S3", "POST", "/{bucket}?delete", "not even XML"), names)[0], 403)
    store(*all_but_secrets, ("Allow", "s3:ListBucket", arn))
    listed = send("stranger", way("GCS", "GET", OBJECTS), names)[1]
    expect([text in listed for text in [b"about open/", b"secret/dir/key", b"about secret/"]], [True, True, False])


for action, resource, requests in POLICY_TABLE if "policy" in sys.argv[3:] else []:
    for request in requests:
        check_policy(action, resource, request)
if "policy" in sys.argv[3:]:
    check_page()
    check_leaks()
refusals = []
for state, needed, requests in (row for row in TABLE if row[0] in sys.argv[3:]):
    for request in requests:
        names = prepare(state)
        before = contents(names)
        for user in [f"no-{it}" for it in needed.split()] if needed else ["admin"]:
            is_unsupported = request[0] in ["HDFS", "WEBHDFS"] and not needed
            expect(send(user, request, names)[0], 400 if is_unsupported else 403, f"{user}, {state}: {request}")
            refusals += [] if is_unsupported else [(user, names["bucket"])]
        expect(contents(names), before, f"{state}: {request} was refused")
        if needed:
            # The strongest of the other permissions is not needed.
            user = next(f"no-{it}" for it in ["drop", "authorize", "alter"] if it not in needed)
            status, body = send(user, request, names)
            assert status < 300 and contents(names) != before, (user, state, request, status, body)
        if state == "COMPLIANCE":
            expect(s3_checks.read(admin, names["bucket"], "key", VersionId=names["version"]), b"precious")
for refusal in refusals:
    soon(f"the audit log has {refusal}", lambda: is_audited(*refusal))
say("done")
