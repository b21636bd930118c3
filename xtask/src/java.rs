//! Downloads the Java clients of the tests into `target/java/lib`, with Maven.
//!
//! Java is optional. Without `java` or `mvn`, the tests that need Java clients are skipped and reported as skipped,
//! even in CI. Maven uses the configuration of the machine.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use crate::run;

/// Maven project with the Java clients: ZooKeeper's own shell with the libraries that it needs, Apache Curator, the
/// drivers for Apache Cassandra and PostgreSQL, and Kafka's clients. Cassandra's driver uses their library for LZ4 too.
const POM: &str = r#"<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>it</groupId>
  <artifactId>clients</artifactId>
  <version>1</version>
  <dependencies>
    <dependency><groupId>org.apache.zookeeper</groupId><artifactId>zookeeper</artifactId><version>3.9.5</version></dependency>
    <dependency><groupId>commons-cli</groupId><artifactId>commons-cli</artifactId><version>1.5.0</version></dependency>
    <dependency><groupId>org.apache.curator</groupId><artifactId>curator-recipes</artifactId><version>5.9.0</version></dependency>
    <dependency><groupId>io.dropwizard.metrics</groupId><artifactId>metrics-core</artifactId><version>4.1.12.1</version></dependency>
    <dependency><groupId>org.xerial.snappy</groupId><artifactId>snappy-java</artifactId><version>1.1.10.5</version></dependency>
    <dependency><groupId>org.apache.cassandra</groupId><artifactId>java-driver-core</artifactId><version>4.19.0</version></dependency>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka-clients</artifactId><version>4.3.1</version></dependency>
    <dependency><groupId>org.postgresql</groupId><artifactId>postgresql</artifactId><version>42.7.15</version></dependency>
  </dependencies>
</project>
"#;

/// Returns the folder with the jars. Downloads the jars if necessary.
///
/// Errors: what is missing on the machine.
pub(crate) fn clients(root: &Path) -> Result<PathBuf, String> {
    jars(&crate::target(root).join("java"), POM)
}

/// Returns the folder with Hibernate and Liquibase.
pub(crate) fn hibernate(root: &Path) -> Result<PathBuf, String> {
    let pom = fs::read_to_string(root.join("tests/integration/java/hibernate/pom.xml"));
    jars(&crate::target(root).join("hibernate"), &pom.map_err(|error| error.to_string())?)
}

/// Version of Apache Hadoop, for its client and for the real HDFS that Holdfast is compared with.
const HADOOP_VERSION: &str = "3.5.0";

/// Returns the folder with Hadoop's client. It is a folder of its own, because the client brings another logger.
pub(crate) fn hadoop_client(root: &Path) -> Result<PathBuf, String> {
    jars(&crate::target(root).join("hadoop"), &hadoop_pom(&["api", "runtime"]))
}

/// Returns a Maven project with these parts of `hadoop-client`.
pub(crate) fn hadoop_pom(parts: &[&str]) -> String {
    let hadoop =
        parts.iter().map(|part| ("org.apache.hadoop", format!("hadoop-client-{part}"), HADOOP_VERSION));
    let dependencies = hadoop.chain([("org.slf4j", "slf4j-simple".to_owned(), "1.7.36")]).map(|(group, name, version)| {
        format!("<dependency><groupId>{group}</groupId><artifactId>{name}</artifactId><version>{version}</version></dependency>")
    });
    let (head, _) = POM.split_once("<dependencies>").unwrap_or_default();
    format!("{head}<dependencies>{}</dependencies></project>", dependencies.collect::<String>())
}

/// Returns a folder in `home` with the dependencies of the Maven project `pom`. Downloads them if necessary.
pub(crate) fn jars(home: &Path, pom: &str) -> Result<PathBuf, String> {
    run::can_run("java", "-version")?;
    let (lib, stamp) = (home.join("lib"), home.join("stamp"));
    if fs::read_to_string(&stamp).is_ok_and(|was| was == pom) {
        return Ok(lib);
    }
    run::can_run("mvn", "-version")?;
    eprintln!("xtask: fetching jars into {}", home.display());
    crate::empty_folder(home).map_err(|error| error.to_string())?;
    fs::write(home.join("pom.xml"), pom).map_err(|error| error.to_string())?;
    let mut maven = Command::new("mvn");
    maven.current_dir(home).args(["-q", "-B", "-Dstyle.color=never"]);
    maven.args(["dependency:copy-dependencies", "-DoutputDirectory=lib"]);
    if !run::succeeds(&mut maven) {
        return Err("mvn could not fetch them".to_owned());
    }
    fs::write(&stamp, pom).map_err(|error| error.to_string())?;
    Ok(lib)
}
