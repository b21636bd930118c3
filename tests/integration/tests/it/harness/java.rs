//! Runs client programs that exist only in Java.

use std::{path::PathBuf, process::Command};

/// Returns the folder with the jars. If Java or the jars are missing, marks the test as skipped and returns `None`.
pub(crate) fn jars() -> Option<PathBuf> {
    super::optional_clients("java", "-version", "HOLDFAST_JAVA", "target/java/lib")
}

/// Works like [`jars`], for Hadoop's client.
pub(crate) fn hadoop_jars() -> Option<PathBuf> {
    super::optional_clients("java", "-version", "HOLDFAST_HADOOP", "target/hadoop/lib")
}

/// Works like [`jars`], for Hibernate and Liquibase.
pub(crate) fn hibernate_jars() -> Option<PathBuf> {
    super::optional_clients("java", "-version", "HOLDFAST_HIBERNATE", "target/hibernate/lib")
}

/// Returns a `java` command with all jars on its class path.
pub(crate) fn java(jars: &std::path::Path) -> Command {
    let mut command = Command::new("java");
    command.args(["-Xmx256m", "-XX:TieredStopAtLevel=1", "-Dfile.encoding=UTF-8", "-cp"]);
    command.arg(jars.join("*"));
    command
}
