//! Runs the functional tests of minio-go. They are one program, which prints a line of JSON for each outcome.

use std::{error::Error, fs, path::Path, process::Command};

use serde_json::Value;

use super::{LIMIT, outcomes::Outcomes};
use crate::{cluster::Cluster, run};

const PROGRAM: &str = "functional_tests.go";
const MODULE: &str = "github.com/minio/minio-go/v7";

/// Runs the tests in the repository `source` with and without TLS, and returns their outcomes. `folder` is for new files.
pub(super) fn run(source: &Path, folder: &Path, cluster: &Cluster) -> Result<Outcomes, Box<dyn Error>> {
    // The program cannot be built in the folder of the library that it imports.
    fs::write(folder.join(PROGRAM), fs::read(source.join(PROGRAM))?)?;
    fs::write(folder.join("go.sum"), fs::read(source.join("go.sum"))?)?;
    let module = format!("module tests\nrequire {MODULE} v7.0.0\nreplace {MODULE} => {source:?}\n");
    fs::write(folder.join("go.mod"), module)?;
    let mut build = Command::new("go");
    if !run::succeeds(build.current_dir(folder).args(["build", "-mod=mod", "-o", "functional", PROGRAM])) {
        return Err("the tests do not compile".into());
    }
    let mut outcomes = Outcomes::default();
    for (scheme, uses_tls) in [("http", "false"), ("https", "true")] {
        let mut tests = Command::new(folder.join("functional"));
        tests.current_dir(folder).env("SSL_CERT_FILE", folder.join("node-1/tls/ca.pem"));
        tests
            .env("SERVER_ENDPOINT", cluster.addresses().next().unwrap_or_default())
            .env("ENABLE_HTTPS", uses_tls);
        tests.envs([
            ("ACCESS_KEY", "any"),
            ("SECRET_KEY", "any"),
            ("MINT_MODE", "full"),
            ("RUN_ON_FAIL", "1"),
        ]);
        let has_ended = run::lines(tests.env("ENABLE_KMS", "false"), LIMIT, |line| {
            let Ok(line) = serde_json::from_str::<Value>(line) else { return };
            let text = |field: &str| line[field].as_str().unwrap_or_default().replace('\n', " ");
            let outcome = match &*text("status") {
                "PASS" => "passed",
                "NA" => "skipped",
                _ => "failed",
            };
            let name = format!("{}[{scheme}]", text("name").trim_start_matches("minio-go: "));
            outcomes.add(outcome, &name, &[text("alert"), text("message"), text("error")].join(" "));
        });
        if !has_ended {
            outcomes.add("failed", scheme, "the program has not run to its end");
        }
    }
    Ok(outcomes)
}
