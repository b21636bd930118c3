"""Sets buckets up with OpenTofu, Terraform's provider for AWS, and MinIO's `mc`, for `cargo xtask application s3-admin`.

The arguments are the folder in which they are installed, a folder for files, and the addresses of the servers."""

import os
import pathlib
import sys

from helpers import s3_checks
from helpers.checks import expect, expect_in, output_of, say

HOME, FOLDER, ADDRESS = pathlib.Path(sys.argv[1]), pathlib.Path(sys.argv[2]), sys.argv[3]
AUTHORITY = str(FOLDER / "node-1/tls/ca.pem")
os.environ.update(
    AWS_ACCESS_KEY_ID="any",
    AWS_SECRET_ACCESS_KEY="any",
    AWS_CA_BUNDLE=AUTHORITY,
    AWS_ENDPOINT_URL=f"https://{ADDRESS}",
    MC_HOST_store=f"http://any:any@{ADDRESS}",
    MC_CONFIG_DIR=str(FOLDER / "mc"),
)


def use_terraform():
    (FOLDER / "main.tf").write_text((pathlib.Path(__file__).parent / "bucket.tf").read_text())
    tofu = lambda *arguments: output_of(HOME / "bin/tofu", *arguments, "-no-color", cwd=FOLDER)
    tofu("init", f"-plugin-dir={HOME}/plugins")
    tofu("apply", "-auto-approve")
    expect_in(tofu("plan", "-detailed-exitcode"), "No changes")
    s3_checks.fails("AccessDenied", s3_checks.client(ADDRESS).get_object, Bucket="assets", Key="page")
    secure = s3_checks.client(ADDRESS, ca_file=AUTHORITY)
    expect(s3_checks.read(secure, "assets", "page"), b"text")
    secure.put_object(Bucket="assets", Key="unknown to Terraform")
    tofu("destroy", "-auto-approve")
    s3_checks.fails("NoSuchBucket", secure.list_objects, Bucket="assets")


def use_mc():
    mc = lambda *arguments: output_of(HOME / "bin/mc", *arguments)
    mc("ready", "store")
    mc("mb", "store/files")
    for target in ["store/files", "store/files/folder"]:
        for access in ["download", "upload", "public", "private"]:
            mc("anonymous", "set", access, target)
            expect_in(mc("anonymous", "get", target), f"`{access}`")


for use in [use_terraform, use_mc]:
    use()
    say(use.__name__.removeprefix("use_"), "works")
