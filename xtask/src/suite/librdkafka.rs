//! Runs those tests of librdkafka that need brokers. They are one C program, which prints a table of outcomes.

use std::{
    collections::BTreeSet,
    error::Error,
    fs::{self, File, Permissions},
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
    process::Command,
    sync::Mutex,
    thread,
    time::Duration,
};

use super::outcomes::Outcomes;
use crate::{application::kafka, cluster::Cluster, run, target};

/// Number of tests that run together. They mostly wait.
const TOGETHER: usize = 8;
const TEST_LIMIT: Duration = Duration::from_secs(600);

/// Runs the tests in the repository `source` with a protocol of groups, and returns their outcomes. `folder` is for new files.
pub(super) fn run(
    root: &Path,
    (source, folder): (&Path, &Path),
    protocol: &str,
    cluster: &Cluster,
) -> Result<Outcomes, Box<dyn Error>> {
    let (program, tests) = (build(root, source)?, source.join("tests"));
    let (settings, brokers) = (folder.join("test.conf"), Vec::from_iter(cluster.addresses()).join(","));
    fs::write(&settings, format!("bootstrap.servers={brokers}\n"))?;
    write_tools(root, &folder.join("bin"))?;
    // Each test gets its own process, because some close the sockets of others.
    let run_test = |number: String| {
        let (mut test, mut report) = (Command::new(&program), String::new());
        test.current_dir(&tests).env("RDKAFKA_TEST_CONF", &settings).env("KAFKA_PATH", folder);
        test.envs([("TEST_CONSUMER_GROUP_PROTOCOL", protocol), ("BROKERS", &brokers), ("TESTS", &number)]);
        // The options select the quick mode, and the tests with brokers.
        test.args(["-Q", "-L"]).env("TEST_KAFKA_VERSION", "4.3.0");
        if let Ok(log) = File::create(folder.join(format!("{number}.log"))) {
            test.stderr(log);
        }
        let has_passed = run::lines(&mut test, TEST_LIMIT, |line| report.extend(outcome(line)));
        if report.is_empty() && !has_passed {
            format!("failed\t{number}\tthe test has not run to its end\n")
        } else {
            report
        }
    };
    let names = fs::read_dir(&tests)?.filter_map(|entry| entry.ok()?.file_name().into_string().ok());
    let numbers = Mutex::new(BTreeSet::from_iter(
        names.filter_map(|name| Some(name.split_once('-').filter(|_| name.starts_with('0'))?.0.to_owned())),
    ));
    let work = || String::from_iter(std::iter::from_fn(|| numbers.lock().ok()?.pop_last()).map(run_test));
    let report = thread::scope(|scope| {
        [(); TOGETHER].map(|()| scope.spawn(work)).map(|worker| worker.join().unwrap_or_default()).concat()
    });
    Ok(Outcomes::parse(&report))
}

/// Returns the program with the tests.
fn build(root: &Path, source: &Path) -> Result<PathBuf, Box<dyn Error>> {
    let folder = target(root).join("suites/librdkafka-build");
    let mut configure = Command::new("cmake");
    configure.arg("-S").arg(source).arg("-B").arg(&folder);
    configure.args(["-DRDKAFKA_BUILD_EXAMPLES=OFF", "-DWITH_CURL=OFF", "-DCMAKE_BUILD_TYPE=Debug"]);
    // Some tests name a topic after their source file.
    configure.args(
        ["C", "CXX"].map(|language| {
            format!("-DCMAKE_{language}_FLAGS=-ffile-prefix-map={}/tests/=", source.display())
        }),
    );
    if run::succeeds(&mut configure)
        && run::succeeds(Command::new("cmake").arg("--build").arg(&folder).args(["--parallel", "2"]))
    {
        Ok(folder.join("tests/test-runner"))
    } else {
        Err("the tests do not compile; they need CMake and compilers for C and C++".into())
    }
}

/// Writes the scripts with which the tests call Kafka's tools.
fn write_tools(root: &Path, folder: &Path) -> Result<(), Box<dyn Error>> {
    let jars = kafka::broker_jars(root)?;
    fs::create_dir(folder)?;
    for (name, class) in [("kafka-topics.sh", "TopicCommand"), ("kafka-acls.sh", "AclCommand")] {
        let java =
            format!("java -XX:TieredStopAtLevel=1 -cp '{}/*' org.apache.kafka.tools.{class}", jars.display());
        fs::write(folder.join(name), format!("#!/bin/sh\nexec {java} \"$@\" >&2\n"))?;
        fs::set_permissions(folder.join(name), Permissions::from_mode(0o755))?;
    }
    Ok(())
}

/// Turns a row of the table into a line of a report. Leaves out the tests that were not selected.
fn outcome(row: &str) -> Option<String> {
    // Each color is a sequence from an escape character to `m`.
    let plain =
        String::from_iter(format!("m{row}").split('\x1b').filter_map(|part| Some(part.split_once('m')?.1)));
    let ["", name, state, _, reason] = *Vec::from_iter(plain.splitn(5, '|').map(str::trim)) else {
        return None;
    };
    let is_selected =
        name != "<MAIN>" && !reason.starts_with("Filtered") && !reason.starts_with("not included");
    is_selected.then(|| format!("{}\t{name}\t{reason}\n", state.to_lowercase()))
}
