//! Runs those tests of the crate `object_store` that need a server of S3. The server checks their signatures.

use std::{error::Error, path::Path, process::Command};

use super::{
    crate_tests::{self, TestOutput},
    outcomes::Outcomes,
};
use crate::{cluster::Cluster, python, run};

/// Name of the user, and id of its access key.
const USER: &str = "tests";
const SECRET: &str = "secret-of-the-tests";
/// The buckets that the tests expect. The first one is their default.
const BUCKETS: [&str; 6] = [
    "test-bucket",
    "test-bucket-for-checksum",
    "test-bucket-for-copy-if-not-exists",
    "test-bucket-for-signing",
    "test-bucket-for-spawn",
    "test-object-lock",
];
/// Creates the buckets in its arguments. The last one gets object lock.
const CREATE_BUCKETS: &str = "import boto3, sys
for name in sys.argv[1:]: boto3.client('s3').create_bucket(Bucket=name, ObjectLockEnabledForBucket=name == sys.argv[-1])";

/// Runs the tests in the repository `source` with and without TLS. `folder` has the data directory of the server.
pub(super) fn run(
    root: &Path,
    source: &Path,
    folder: &Path,
    cluster: &Cluster,
) -> Result<Outcomes, Box<dyn Error>> {
    let programs = crate_tests::build(root, source, &["--tests", "--features", "aws"])?;
    let program = programs.iter().find(|it| it.name == "object_store").ok_or("the crate has no tests")?;
    cluster.add_superuser(USER, SECRET)?;
    let connect = |command: &mut Command, scheme: &str| {
        command.env(
            "AWS_ENDPOINT_URL",
            format!("{scheme}://{}", cluster.addresses().next().unwrap_or_default()),
        );
        command.env("SSL_CERT_FILE", folder.join("node-1/tls/ca.pem")).envs([
            ("AWS_ACCESS_KEY_ID", USER),
            ("AWS_SECRET_ACCESS_KEY", SECRET),
            ("AWS_DEFAULT_REGION", "us-east-1"),
            ("AWS_BUCKET", BUCKETS[0]),
            ("AWS_ALLOW_HTTP", "true"),
            ("AWS_COPY_IF_NOT_EXISTS", "multipart"),
            ("TEST_INTEGRATION", "1"),
            ("TEST_S3_SIGNATURE_ENFORCEMENT", "1"),
        ]);
    };
    let mut create = Command::new(python::environment(root)?);
    connect(create.args(["-c", CREATE_BUCKETS]).args(BUCKETS), "http");
    if !run::succeeds(&mut create) {
        return Err("cannot create the buckets".into());
    }
    let mut output = TestOutput::default();
    for scheme in ["http", "https"] {
        let mut tests = program.command();
        // The test of keys of the client passes without a request, unless a further variable is set.
        connect(tests.args(["aws::tests::", "--skip", "ssec"]), scheme);
        output.suffix = format!("[{scheme}]");
        output.run(&mut tests);
    }
    Ok(output.outcomes)
}
