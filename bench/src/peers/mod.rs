//! Downloads and starts the peers: the servers that Holdfast is compared with.
//!
//! Maven downloads Cassandra, ZooKeeper, Kafka and HDFS from Maven Central into `target/peers/`, and Go builds etcd there from
//! its module. The peers run with their default settings as far as possible.

pub mod cassandra;
pub mod etcd;
pub(crate) mod hdfs;
pub(crate) mod kafka;
pub(crate) mod minio;
pub mod postgresql;
pub mod zookeeper_server;

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use crate::{BenchResult, paths, process};

/// Group, artifact and version of a library in Maven Central.
type Artifact = (&'static str, &'static str, &'static str);

/// Java option that keeps the number of compiler threads constant, so that their processor time can be separated from
/// the server's.
const STEADY_COMPILERS: &str = "-XX:-UseDynamicNumberOfCompilerThreads";

/// Returns the folder with the jars of `peer` and their dependencies. Downloads the jars if they are missing.
fn jars(peer: &str, artifacts: &[Artifact]) -> BenchResult<PathBuf> {
    let folder = paths::peer(peer);
    let (lib, stamp) = (folder.join("lib"), folder.join("complete"));
    if stamp.exists() {
        return Ok(lib);
    }
    paths::emptied(&folder)?;
    fs::write(folder.join("pom.xml"), pom(peer, artifacts))?;
    let status = Command::new("mvn")
        .current_dir(&folder)
        .args(["-q", "-B", "-Dstyle.color=never", "dependency:copy-dependencies", "-DoutputDirectory=lib"])
        .status()
        .map_err(|error| format!("cannot run mvn (Maven), which downloads the peers: {error}"))?;
    if !status.success() {
        return Err(format!("mvn could not download {peer}").into());
    }
    fs::write(stamp, "")?;
    Ok(lib)
}

fn pom(name: &str, artifacts: &[Artifact]) -> String {
    let dependencies: String = artifacts
        .iter()
        .map(|(group, artifact, version)| {
            format!(
                "    <dependency><groupId>{group}</groupId><artifactId>{artifact}</artifactId>\
                 <version>{version}</version></dependency>\n"
            )
        })
        .collect();
    format!(
        "<project xmlns=\"http://maven.apache.org/POM/4.0.0\">\n  <modelVersion>4.0.0</modelVersion>\n  \
         <groupId>bench</groupId>\n  <artifactId>{name}</artifactId>\n  <version>1</version>\n  \
         <dependencies>\n{dependencies}  </dependencies>\n</project>\n"
    )
}

/// Returns the `java` binary of a JDK 17. Cassandra 5.0 supports no newer version.
fn java() -> BenchResult<PathBuf> {
    let home = std::env::var_os("JAVA_HOME").map(|home| Path::new(&home).join("bin/java"));
    let java = home.unwrap_or_else(|| "java".into());
    let version = java_version(&java);
    if version.contains("\"17") {
        return Ok(java);
    }
    Err(format!("the peers need JDK 17, but {} reports {version:?}; set JAVA_HOME", java.display()).into())
}

fn java_version(java: &Path) -> String {
    process::first_line(&java.to_string_lossy(), &["-version"])
}

/// Returns a class path with `before` and then every jar in `lib`.
fn class_path(before: Option<&Path>, lib: &Path) -> std::ffi::OsString {
    let mut path = std::ffi::OsString::new();
    if let Some(before) = before {
        path.push(before);
        path.push(":");
    }
    path.push(lib.join("*"));
    path
}

/// Returns the Java version that the peers run on, for the recorded results.
pub fn runtime() -> String {
    java().map(|java| java_version(&java)).unwrap_or_default()
}
