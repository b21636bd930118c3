//! Runs those tests of librdkafka that need brokers. They are one C program, which prints a table of outcomes.

use std::{error::Error, fs, path::Path, process::Command};

use super::{LIMIT, outcomes::Outcomes};
use crate::{cluster::Cluster, run, target};

/// Runs the tests in the repository `source` with a protocol of groups, and returns their outcomes. `folder` is for new files.
pub(super) fn run(
    root: &Path,
    (source, folder): (&Path, &Path),
    protocol: &str,
    cluster: &Cluster,
) -> Result<Outcomes, Box<dyn Error>> {
    let build = target(root).join("suites/librdkafka-build");
    let options = ["-DRDKAFKA_BUILD_EXAMPLES=OFF", "-DWITH_CURL=OFF", "-DCMAKE_BUILD_TYPE=Debug"];
    let is_built =
        run::succeeds(Command::new("cmake").arg("-S").arg(source).arg("-B").arg(&build).args(options))
            && run::succeeds(Command::new("cmake").arg("--build").arg(&build).args(["--parallel", "2"]));
    if !is_built {
        return Err("the tests do not compile; they need CMake and compilers for C and C++".into());
    }
    let (settings, brokers) = (folder.join("test.conf"), Vec::from_iter(cluster.addresses()).join(","));
    fs::write(&settings, format!("bootstrap.servers={brokers}\n"))?;
    let mut tests = Command::new(build.join("tests/test-runner"));
    tests
        .current_dir(source.join("tests"))
        .env("RDKAFKA_TEST_CONF", settings)
        .env("TEST_CONSUMER_GROUP_PROTOCOL", protocol);
    // The options select the quick mode, the tests with brokers, and the number of tests that run together.
    tests.args(["-Q", "-L", "-p12", "-V", "4.3.0"]).stderr(fs::File::create(folder.join("tests.log"))?);
    let mut report = String::new();
    run::lines(&mut tests, LIMIT, |line| report.extend(outcome(line)));
    if report.is_empty() {
        return Err(format!("the tests have not run to their end; see {}", folder.display()).into());
    }
    Ok(Outcomes::parse(&report))
}

/// Turns a row of the table into a line of a report. Leaves out the tests that use no broker.
fn outcome(row: &str) -> Option<String> {
    // Each color is a sequence from an escape character to `m`.
    let plain =
        String::from_iter(format!("m{row}").split('\x1b').filter_map(|part| Some(part.split_once('m')?.1)));
    let ["", name, state, _, reason] = *Vec::from_iter(plain.splitn(5, '|').map(str::trim)) else {
        return None;
    };
    (name != "<MAIN>" && !reason.contains("due to negative test flags"))
        .then(|| format!("{}\t{name}\t{reason}\n", state.to_lowercase()))
}
