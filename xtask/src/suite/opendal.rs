//! Runs the behavior tests of OpenDAL for its services `gcs`, `hdfs-native` and `webhdfs`.

use std::{error::Error, path::Path, process::Command};

use super::{
    crate_tests::{self, TestOutput},
    outcomes::Outcomes,
};
use crate::{cluster::Cluster, python, run};

const FEATURES: &str = "tests,services-gcs,services-hdfs-native,services-webhdfs";
const BUCKET: &str = "opendal";
/// Creates the bucket in its second argument, at the endpoint of GCS in its first.
const CREATE_BUCKET: &str = "import requests, sys
requests.post(sys.argv[1] + '/storage/v1/b?project=any', json={'name': sys.argv[2]}).raise_for_status()";

/// Runs the tests in the repository `source` for the service that uses the listener `protocol`.
pub(super) fn run(
    root: &Path,
    source: &Path,
    protocol: &str,
    cluster: &Cluster,
) -> Result<Outcomes, Box<dyn Error>> {
    let programs =
        crate_tests::build(root, &source.join("core"), &["--test", "behavior", "--features", FEATURES])?;
    let mut tests = programs.first().ok_or("the crate has no tests")?.command();
    let address = cluster.addresses().next().unwrap_or_default();
    let (endpoint, directory) = (format!("http://{address}"), format!("/{BUCKET}/"));
    match protocol {
        "gcs" => {
            let mut create = Command::new(python::environment(root)?);
            if !run::succeeds(create.args(["-c", CREATE_BUCKET, &endpoint, BUCKET])) {
                return Err("cannot create the bucket".into());
            }
            tests.envs([
                ("OPENDAL_TEST", "gcs"),
                ("OPENDAL_GCS_ENDPOINT", &endpoint),
                ("OPENDAL_GCS_BUCKET", BUCKET),
                ("OPENDAL_GCS_SKIP_SIGNATURE", "true"),
            ])
        }
        "hdfs" => tests.envs([
            ("OPENDAL_TEST", "hdfs_native"),
            ("OPENDAL_HDFS_NATIVE_NAME_NODE", &format!("hdfs://{address}")),
            ("OPENDAL_HDFS_NATIVE_ROOT", &directory),
        ]),
        _ => tests.envs([
            ("OPENDAL_TEST", "webhdfs"),
            ("OPENDAL_WEBHDFS_ENDPOINT", &endpoint),
            ("OPENDAL_WEBHDFS_ROOT", &directory),
            ("OPENDAL_WEBHDFS_ATOMIC_WRITE_DIR", ".opendal_tmp/"),
        ]),
    };
    let mut output = TestOutput::default();
    output.run(&mut tests);
    Ok(output.outcomes)
}
