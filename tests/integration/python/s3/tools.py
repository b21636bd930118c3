"""Runs programs that keep their data in S3, for `cargo xtask application s3-tools`.

The arguments are the folder with rclone and restic, a folder for files, and the addresses of the servers."""

import filecmp
import os
import pathlib
import random
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import boto3
import deltalake
import duckdb
import pyarrow
import pyarrow.dataset
import pyarrow.fs
import s3fs
from pyiceberg.catalog.sql import SqlCatalog

from helpers.checks import expect, say

PROGRAMS, FOLDER, ADDRESS = pathlib.Path(sys.argv[1]), pathlib.Path(sys.argv[2]), sys.argv[-1]
URL = f"http://{ADDRESS}"
ROWS = 100_000
TABLE = pyarrow.table({"id": range(ROWS), "part": [number % 4 for number in range(ROWS)]})
os.environ.pop("AWS_CA_BUNDLE", None)
os.environ.update(AWS_ACCESS_KEY_ID="any", AWS_SECRET_ACCESS_KEY="any", AWS_REGION="us-east-1", AWS_ENDPOINT_URL=URL)


def run(*command, **variables):
    result = subprocess.run(command, env=os.environ | variables, capture_output=True, text=True)
    assert result.returncode == 0, f"{command}: {result.stdout[-1000:]} {result.stderr[-1000:]}"


def create_files(name):
    for number, size in enumerate([0, 5, 20_000, 1 << 20, 23 << 20]):
        path = FOLDER / name / f"folder {number % 2}/é/file+{number}"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(random.randbytes(size))
    return FOLDER / name


def use_aws(bucket):
    sent, received = FOLDER / "sent", FOLDER / "received"
    with sent.open("wb") as file:
        file.writelines(random.randbytes(1_000_000) for _ in range(1000))
    # Only the servers that `xtask` starts have this certificate.
    authority = FOLDER / "node-1/tls/ca.pem"
    with_tls = (
        [{"AWS_ENDPOINT_URL": f"https://{sys.argv[3]}", "AWS_CA_BUNDLE": str(authority)}] if authority.exists() else []
    )
    for variables in [{}, *with_tls]:
        for source, target in [(sent, f"s3://{bucket}/large"), (f"s3://{bucket}/large", received)]:
            run(sys.executable, "-m", "awscli", "s3", "cp", "--quiet", source, target, **variables)
        assert filecmp.cmp(sent, received, shallow=False)
        received.unlink()
    sent.unlink()


def use_rclone(bucket):
    files, first, second = create_files(bucket), f":s3:{bucket}/first", f":s3:{bucket}/second"
    settings = {"PROVIDER": "Other", "ENDPOINT": URL, "ENV_AUTH": "true", "UPLOAD_CUTOFF": "8M"}
    variables = {f"RCLONE_S3_{name}": value for name, value in settings.items()}
    # rclone copies the bytes itself between two remotes, as it does for people who move in.
    variables |= {"RCLONE_CONFIG_OLD_TYPE": "s3", "RCLONE_CONFIG_NEW_TYPE": "s3"}
    old, new, s3 = f"old:{bucket}", f"new:{bucket}-moved", boto3.client("s3")
    s3.put_object(Bucket=bucket, Key="page", Body=b"text", ContentType="a/b", Metadata={"colour": "red"})
    for arguments in [
        ["sync", files, first],
        ["check", "--download", files, first],
        ["move", first, second],
        ["check", files, second],
        ["sync", "--metadata", old, new],
        ["check", "--download", old, new],
        ["purge", old],
    ]:
        run(PROGRAMS / "rclone", *arguments, **variables)
    moved = s3.head_object(Bucket=f"{bucket}-moved", Key="page")
    expect((moved["ContentType"], moved["Metadata"]["colour"]), ("a/b", "red"))


def use_restic(bucket):
    files, restored = create_files(bucket), FOLDER / "restored"
    for arguments in [
        ["init"],
        ["backup", files],
        ["check", "--read-data"],
        ["restore", f"latest:{files}", "--target", restored],
        ["forget", "latest", "--prune"],
    ]:
        run(
            PROGRAMS / "restic",
            "--no-cache",
            *arguments,
            RESTIC_PASSWORD="secret",
            RESTIC_REPOSITORY=f"s3:{URL}/{bucket}",
        )
    run("diff", "--recursive", files, restored)


def use_s3fs(bucket):
    files, content = s3fs.S3FileSystem(), random.randbytes(7 << 20)
    files.pipe(f"{bucket}/first/a", content)
    with files.open(f"{bucket}/first/a", "ab") as file:
        file.write(b"end")
    files.copy(f"{bucket}/first", f"{bucket}/second", recursive=True)
    files.mv(f"{bucket}/first/a", f"{bucket}/first/b")
    expect(files.glob(f"{bucket}/**/a"), [f"{bucket}/second/a"])
    expect(files.cat(f"{bucket}/second/a"), content + b"end")
    files.rm(bucket, recursive=True)


def use_pyarrow(bucket):
    files, path = pyarrow.fs.S3FileSystem(endpoint_override=URL), f"{bucket}/table"
    pyarrow.dataset.write_dataset(
        TABLE, path, filesystem=files, format="parquet", partitioning=["part"], partitioning_flavor="hive"
    )
    expect(pyarrow.dataset.dataset(path, filesystem=files, partitioning="hive").to_table().num_rows, ROWS)
    files.delete_dir(path)


def use_duckdb(bucket):
    database = duckdb.connect()
    database.load_extension(str(next(pathlib.Path(sys.prefix).rglob("httpfs.duckdb_extension"))))
    database.sql(
        f"CREATE SECRET (TYPE s3, ENDPOINT '{ADDRESS}', URL_STYLE 'path', USE_SSL false, KEY_ID 'any', SECRET 'any')"
    )
    database.from_arrow(TABLE).write_parquet(f"s3://{bucket}/table", partition_by=["part"])
    expect(database.sql(f"SELECT count(DISTINCT id) FROM 's3://{bucket}/table/*/*.parquet'").fetchone(), (ROWS,))


def use_pyiceberg(bucket):
    catalog = SqlCatalog("tools", uri=f"sqlite:///{FOLDER}/catalog", warehouse=f"s3://{bucket}", **{"s3.endpoint": URL})
    catalog.create_namespace("sales")
    table = catalog.create_table("sales.orders", TABLE.schema)
    table.append(TABLE)
    table.delete("part = 1")
    expect(table.scan().to_arrow().num_rows, ROWS * 3 // 4)


def use_deltalake(bucket):
    """Four writers compete for each commit, with conditional writes."""
    url, options = f"s3://{bucket}/table", {"allow_http": "true", "conditional_put": "etag"}
    append = lambda _: deltalake.write_deltalake(url, TABLE, mode="append", storage_options=options)
    append(0)
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(append, range(4)))
    table = deltalake.DeltaTable(url, storage_options=options)
    table.optimize.compact()
    table.vacuum(0, dry_run=False, enforce_retention_duration=False)
    expect(table.to_pyarrow_dataset().count_rows(), 5 * ROWS)


for use in [use_aws, use_rclone, use_restic, use_s3fs, use_pyarrow, use_duckdb, use_pyiceberg, use_deltalake]:
    name = use.__name__.removeprefix("use_")
    boto3.client("s3").create_bucket(Bucket=name)
    use(name)
    say(name, "works")
