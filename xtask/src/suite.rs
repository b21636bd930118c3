//! `cargo xtask suite`: runs the public tests of etcd, and of programs that use Cassandra, etcd, Kafka, PostgreSQL, Spanner,
//! S3, GCS or HDFS.
//!
//! The tests come from their own repository and are not changed. The tests that do not pass must be exactly
//! those in the list of the suite. The list also gives the reasons.

mod crate_tests;
mod django;
mod go_tests;
mod librdkafka;
mod minio_go;
mod object_store;
mod opendal;
mod outcomes;
mod pytest;

use std::{
    error::Error,
    fs,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
    process::{Command, ExitCode},
    time::Duration,
};

use self::{go_tests::GoTests, outcomes::Outcomes, pytest::Pytest};
use crate::{
    cluster::{ClientProtocol, Cluster},
    python, run, target,
};

/// Time limit of a whole suite. `suites/time_limit.py` limits the time of each test that pytest runs.
const LIMIT: Duration = Duration::from_secs(2 * 60 * 60);

/// The public tests of a client, and the cluster on which they run.
struct Suite {
    /// Name on the command line. Suites with the same name run one after the other.
    name: &'static str,
    /// Name of the list of the tests that do not pass: see [`Suite::list_path`].
    list: &'static str,
    /// Git repository that contains the tests.
    repository: &'static str,
    /// Tag or commit of the version to test.
    revision: &'static str,
    /// Folders of the repository that the tests use. The tests see no other folders, because the source of Cassandra's
    /// driver would hide the installed driver.
    folders: &'static [&'static str],
    tests: Tests,
    protocol: ClientProtocol,
    /// Number of nodes that the tests expect, at most.
    nodes: u8,
}

/// The program that runs the tests.
enum Tests {
    Pytest(Pytest),
    /// Has the arguments that select the test programs.
    Cargo(&'static [&'static str]),
    Django,
    /// These tests start their own servers.
    Go(GoTests),
    /// Has the protocol of the consumer groups.
    Librdkafka(&'static str),
    MinioGo,
    ObjectStore,
    Opendal,
}

/// CQL as the tests of Cassandra's clients expect it. Like Cassandra, the server rejects statements that need ALLOW
/// FILTERING. The driver's tests expect the datacenter `dc1` and the rack `r1`.
const CQL: ClientProtocol = ClientProtocol {
    name: "cql",
    port: 0,
    settings: &["cql.filtering=strict", "cluster.region=dc1", "cluster.zone=r1"],
};

/// etcd's protocol, on the standard port, because the tests have no setting for another one.
const ETCD: ClientProtocol = ClientProtocol { name: "etcd", port: 2379, settings: &[] };

/// The tests of the Python client `etcd3`. They run with the client from the repository, because many of them are newer
/// than its last release.
const PYTHON_ETCD3: Suite = Suite {
    name: "python-etcd3",
    list: "python_etcd3",
    repository: "https://github.com/kragniz/python-etcd3",
    revision: "e58a899579ba416449c4e225b61f039457c8072a",
    folders: &["etcd3", "tests"],
    tests: Tests::Pytest(Pytest { plugin: "suites.etcd_plugin", tests: "tests" }),
    protocol: ETCD,
    nodes: 1,
};

/// The tests of the Rust client `etcd-client`.
const ETCD_CLIENT: Suite = Suite {
    name: "etcd-client",
    list: "etcd_client",
    repository: "https://github.com/etcdv3/etcd-client",
    revision: "v0.19.0",
    folders: &["proto", "src", "tests"],
    tests: Tests::Cargo(&["--tests"]),
    protocol: ETCD,
    nodes: 1,
};

/// The tests of etcd itself for users, roles, and operations that need a login.
const ETCD_AUTH: Suite = Suite {
    name: "etcd-auth",
    list: "etcd_auth",
    repository: "https://github.com/etcd-io/etcd",
    revision: "v3.7.1",
    folders: &["api", "cache", "client", "etcdctl", "etcdutl", "pkg", "server", "tests"],
    tests: Tests::Go(GoTests {
        module: "tests",
        package: "./common",
        etcdctl: Some("etcdctl"),
        selection: "Auth([A-Z]|$)|User|Role",
    }),
    protocol: ETCD,
    nodes: 3,
};

/// The tests of Vitess for the metadata and locks that it keeps in etcd.
const VITESS: Suite = Suite {
    name: "vitess",
    list: "vitess",
    repository: "https://github.com/vitessio/vitess",
    revision: "v0.24.5",
    folders: &["go"],
    tests: Tests::Go(GoTests {
        module: ".",
        package: "./go/vt/topo/etcd2topo",
        etcdctl: None,
        selection: ".",
    }),
    protocol: ETCD,
    nodes: 1,
};

/// The integration tests of kafka-python. They run with the client from the repository.
const KAFKA_PYTHON: Suite = Suite {
    name: "kafka-python",
    list: "kafka_python",
    repository: "https://github.com/dpkp/kafka-python",
    revision: "a3b3836ff3a4b34ebaa42fd93500bfcb16c1e9b7",
    folders: &["kafka", "test"],
    tests: Tests::Pytest(Pytest { plugin: "suites.kafka_plugin", tests: "test/integration" }),
    protocol: ClientProtocol {
        name: "kafka",
        port: 0,
        settings: &["kafka.partitions=4", "kafka.min_session_timeout_ms=1000"],
    },
    nodes: 1,
};

/// The tests of librdkafka that need brokers, also those of its share consumer.
const LIBRDKAFKA: Suite = Suite {
    name: "librdkafka",
    list: "librdkafka",
    repository: "https://github.com/confluentinc/librdkafka",
    revision: "v2.15.0",
    folders: &["packaging", "src", "src-cpp", "tests"],
    tests: Tests::Librdkafka("classic"),
    protocol: ClientProtocol {
        name: "kafka",
        port: 0,
        settings: &[
            "kafka.partitions=4",
            "kafka.min_session_timeout_ms=1000",
            "kafka.retention_check_ms=3600000",
        ],
    },
    nodes: 3,
};

/// SQLAlchemy's tests for dialects, with psycopg 3.
const SQLALCHEMY: Suite = Suite {
    name: "sqlalchemy",
    list: "sqlalchemy",
    repository: "https://github.com/sqlalchemy/sqlalchemy",
    revision: "rel_2_0_59",
    folders: &["lib", "test"],
    tests: Tests::Pytest(Pytest { plugin: "suites.sqlalchemy_plugin", tests: "test/dialect" }),
    protocol: ClientProtocol { name: "postgresql", port: 0, settings: &[] },
    nodes: 1,
};

/// A part of Django's own tests, with psycopg 3. The version must be the one in `requirements/tests.txt`.
const DJANGO: Suite = Suite {
    name: "django",
    list: "django",
    repository: "https://github.com/django/django",
    revision: "5.2.20",
    folders: &["tests"],
    tests: Tests::Django,
    ..SQLALCHEMY
};

/// The tests of the Rust client `tokio-postgres`. They have no setting for the port. Cargo reads the manifests of all
/// crates in the repository.
const TOKIO_POSTGRES: Suite = Suite {
    name: "tokio-postgres",
    list: "tokio_postgres",
    repository: "https://github.com/rust-postgres/rust-postgres",
    revision: "tokio-postgres-v0.7.13",
    folders: &[
        "codegen",
        "postgres",
        "postgres-derive",
        "postgres-derive-test",
        "postgres-native-tls",
        "postgres-openssl",
        "postgres-protocol",
        "postgres-types",
        "tokio-postgres",
    ],
    tests: Tests::Cargo(&["--package", "tokio-postgres", "--test", "test"]),
    protocol: ClientProtocol { name: "postgresql", port: 5433, settings: &[] },
    nodes: 1,
};

/// The system tests of Google's Python client for Spanner. `--source` may also name the unpacked source archive from PyPI.
const PYTHON_SPANNER: Suite = Suite {
    name: "python-spanner",
    list: "python_spanner",
    repository: "https://github.com/googleapis/google-cloud-python",
    revision: "google-cloud-spanner-v3.72.3",
    folders: &["packages/google-cloud-spanner/tests"],
    tests: Tests::Pytest(Pytest { plugin: "suites.spanner_plugin", tests: "tests/system" }),
    protocol: ClientProtocol { name: "spanner", port: 0, settings: &[] },
    nodes: 1,
};

/// S3, with and without TLS on one port.
const S3: ClientProtocol = ClientProtocol { name: "s3", port: 0, settings: &["s3.tls=optional"] };

/// Those tests of moto for S3 that pass at Amazon.
const MOTO: Suite = Suite {
    name: "moto",
    list: "moto",
    repository: "https://github.com/getmoto/moto",
    revision: "5.2.7",
    folders: &["tests"],
    tests: Tests::Pytest(Pytest { plugin: "suites.moto_plugin", tests: "tests/test_s3" }),
    protocol: S3,
    nodes: 1,
};

/// The functional tests of the Python client `minio`.
const MINIO_PY: Suite = Suite {
    name: "minio-py",
    list: "minio_py",
    repository: "https://github.com/minio/minio-py",
    revision: "7.2.20",
    tests: Tests::Pytest(Pytest { plugin: "suites.minio_plugin", tests: "tests/functional" }),
    ..MOTO
};

/// The functional tests of the Go client `minio-go`.
const MINIO_GO: Suite = Suite {
    name: "minio-go",
    list: "minio_go",
    repository: "https://github.com/minio/minio-go",
    revision: "v7.4.1",
    folders: &["pkg"],
    tests: Tests::MinioGo,
    ..MOTO
};

/// The tests of the crate `object_store` for S3.
const OBJECT_STORE: Suite = Suite {
    name: "object-store",
    list: "object_store",
    repository: "https://github.com/apache/arrow-rs-object-store",
    revision: "v0.14.2",
    folders: &["src", "tests"],
    tests: Tests::ObjectStore,
    protocol: ClientProtocol { settings: &["s3.tls=optional", "auth.required=true"], ..S3 },
    nodes: 1,
};

const GCS: ClientProtocol = ClientProtocol { name: "gcs", port: 0, settings: &[] };
const HDFS: ClientProtocol = ClientProtocol { name: "hdfs", port: 0, settings: &[] };
const WEBHDFS: ClientProtocol = ClientProtocol { name: "webhdfs", port: 0, settings: &[] };

/// The tests of the Python client `hdfs`, which uses WebHDFS.
const PYTHON_HDFS: Suite = Suite {
    name: "python-hdfs",
    list: "python_hdfs",
    repository: "https://github.com/mtth/hdfs",
    revision: "v2.7.3",
    folders: &["examples", "test"],
    tests: Tests::Pytest(Pytest { plugin: "suites.hdfs_plugin", tests: "test" }),
    protocol: WEBHDFS,
    nodes: 1,
};

/// Google's conformance tests for retries, with its Python client.
const GCS_RETRY: Suite = Suite {
    name: "gcs-retry",
    list: "gcs_retry",
    repository: "https://github.com/googleapis/python-storage",
    revision: "v3.10.1",
    folders: &["tests"],
    tests: Tests::Pytest(Pytest { plugin: "suites.gcs_retry_plugin", tests: "tests/conformance" }),
    protocol: GCS,
    nodes: 1,
};

/// The behavior tests of OpenDAL. They run once for each of three protocols.
const OPENDAL: Suite = Suite {
    name: "opendal",
    list: "opendal_gcs",
    repository: "https://github.com/apache/opendal",
    revision: "v0.58.2",
    folders: &["core"],
    tests: Tests::Opendal,
    protocol: GCS,
    nodes: 1,
};

const SUITES: [Suite; 26] = [
    Suite {
        name: "cqlengine",
        list: "cqlengine",
        repository: "https://github.com/apache/cassandra-python-driver",
        revision: "3.29.3",
        folders: &["tests"],
        tests: Tests::Pytest(Pytest { plugin: "suites.cql_plugin", tests: "tests/integration/cqlengine" }),
        protocol: CQL,
        nodes: 1,
    },
    Suite {
        name: "python-driver",
        list: "python_driver",
        repository: "https://github.com/apache/cassandra-python-driver",
        revision: "3.29.3",
        folders: &["tests"],
        tests: Tests::Pytest(Pytest { plugin: "suites.cql_plugin", tests: "tests/integration/standard" }),
        protocol: CQL,
        nodes: 3,
    },
    Suite {
        name: "cqlsh",
        list: "cqlsh",
        repository: "https://github.com/apache/cassandra",
        revision: "cassandra-5.0.6",
        folders: &["bin", "pylib"],
        tests: Tests::Pytest(Pytest { plugin: "suites.cql_plugin", tests: "pylib/cqlshlib/test" }),
        protocol: CQL,
        nodes: 1,
    },
    PYTHON_ETCD3,
    Suite { nodes: 3, list: "python_etcd3_three_nodes", ..PYTHON_ETCD3 },
    ETCD_CLIENT,
    Suite { nodes: 3, list: "etcd_client_three_nodes", ..ETCD_CLIENT },
    ETCD_AUTH,
    VITESS,
    KAFKA_PYTHON,
    LIBRDKAFKA,
    Suite { list: "librdkafka_consumer", tests: Tests::Librdkafka("consumer"), ..LIBRDKAFKA },
    SQLALCHEMY,
    DJANGO,
    TOKIO_POSTGRES,
    PYTHON_SPANNER,
    Suite {
        list: "python_spanner_googlesql",
        tests: Tests::Pytest(Pytest { plugin: "suites.spanner_googlesql_plugin", tests: "tests/system" }),
        ..PYTHON_SPANNER
    },
    MOTO,
    MINIO_PY,
    MINIO_GO,
    OBJECT_STORE,
    PYTHON_HDFS,
    GCS_RETRY,
    OPENDAL,
    Suite { protocol: HDFS, list: "opendal_hdfs", ..OPENDAL },
    Suite { protocol: WEBHDFS, list: "opendal_webhdfs", ..OPENDAL },
];

/// Runs the suites that are called `name`. [`Suite::run`] explains the options.
pub(crate) fn run(root: &Path, name: &str, source: Option<&str>, is_recording: bool) -> ExitCode {
    let suites: Vec<&Suite> = SUITES.iter().filter(|suite| suite.name == name).collect();
    if suites.is_empty() {
        return list_names();
    }
    let mut exit_code = ExitCode::SUCCESS;
    for suite in suites {
        match suite.run(root, source, is_recording) {
            Ok(true) => {}
            Ok(false) => exit_code = ExitCode::FAILURE,
            Err(why) => {
                eprintln!("xtask: {why}");
                exit_code = ExitCode::FAILURE;
            }
        }
    }
    exit_code
}

fn list_names() -> ExitCode {
    let mut names = SUITES.map(|suite| suite.name).to_vec();
    names.dedup();
    crate::invalid_args(&format!("the suites are {}", names.join(", ")))
}

impl Suite {
    /// Runs the suite and compares the outcomes with the list, or replaces the list if `is_recording` is true. `source`
    /// is a checkout of the repository. Without it, the repository is cloned. Returns whether the list is right.
    fn run(&self, root: &Path, source: Option<&str>, is_recording: bool) -> Result<bool, Box<dyn Error>> {
        let source = match source {
            Some(folder) => fs::canonicalize(folder)?,
            None => self.checkout(root)?,
        };
        let binary = crate::test::programs::build_release(root)?;
        let run_name = format!("{}-{}-{}", self.list, self.protocol.name, self.nodes);
        let folder = target(root).join("suites").join(run_name);
        crate::empty_folder(&folder)?;
        let start = || Cluster::start(&binary, &folder, &self.protocol, self.nodes);
        let found = match &self.tests {
            Tests::Pytest(pytest) => {
                self.link_folders(&source, &folder)?;
                let interpreter = match self.protocol.name {
                    "s3" => python::environment_with(root, "requirements/s3_suite.txt", "s3-suites")?,
                    "webhdfs" => python::environment_with(root, "requirements/hdfs_suite.txt", "hdfs-suite")?,
                    "spanner" => python::spanner_environment(root)?,
                    _ => python::environment(root)?,
                };
                pytest.run(root, &interpreter, &folder, &start()?)?
            }
            Tests::Cargo(programs) => {
                let (protoc, _cluster) = (python::environment(root)?.with_file_name("protoc"), start()?);
                crate_tests::run(root, &source, programs, &protoc)?
            }
            Tests::Django => django::run(root, &source, &folder, &start()?)?,
            Tests::Go(go_tests) => go_tests.run(root, &source, &folder, &binary)?,
            Tests::Librdkafka(protocol) => librdkafka::run(root, (&source, &folder), protocol, &start()?)?,
            Tests::MinioGo => minio_go::run(&source, &folder, &start()?)?,
            Tests::ObjectStore => object_store::run(root, &source, &folder, &start()?)?,
            Tests::Opendal => opendal::run(root, &source, self.protocol.name, &start()?)?,
        };
        println!(
            "{} ({}, nodes: {}): {found}; see {}",
            self.name,
            self.protocol.name,
            self.nodes,
            folder.display()
        );

        let list = self.list_path(root);
        let listed = Outcomes::parse(&fs::read_to_string(&list)?);
        if is_recording {
            fs::write(&list, found.to_list(&listed))?;
            return Ok(true);
        }
        let differences = found.differences(&listed);
        differences.iter().for_each(|difference| println!("{difference}"));
        Ok(differences.is_empty())
    }

    /// Returns the folder with the client's repository. Clones the repository if necessary.
    fn checkout(&self, root: &Path) -> Result<PathBuf, Box<dyn Error>> {
        let repository = self.repository.rsplit('/').next().unwrap_or_default();
        let clone = target(root).join("suites").join(format!("{repository}-{}", self.revision));
        if self.folders.iter().all(|name| clone.join(name).is_dir()) {
            return Ok(clone);
        }
        eprintln!("xtask: cloning {} into {}", self.repository, clone.display());
        crate::empty_folder(&clone)?;
        let git = |args: &[&str]| run::succeeds(Command::new("git").arg("-C").arg(&clone).args(args));
        // `git clone` accepts tags, but no commits.
        let is_cloned = git(&["init", "--quiet"])
            && git(&["remote", "add", "origin", self.repository])
            && git(&[&["sparse-checkout", "set"][..], self.folders].concat())
            && git(&["fetch", "--quiet", "--depth", "1", "--filter=blob:none", "origin", self.revision])
            && git(&["checkout", "--quiet", "FETCH_HEAD"]);
        if is_cloned {
            Ok(clone)
        } else {
            Err(format!("cannot clone {}; `--source FOLDER` uses a checkout", self.repository).into())
        }
    }

    fn list_path(&self, root: &Path) -> PathBuf {
        root.join(python::PROGRAMS).join(format!("suites/not_passing/{}.tsv", self.list))
    }

    /// Creates links in `folder` to the client's files in `source`.
    fn link_folders(&self, source: &Path, folder: &Path) -> Result<(), Box<dyn Error>> {
        for name in self.folders {
            // A repository with many packages has the folder deeper than the source archive of one.
            let (deep, name) = (source.join(name), name.rsplit('/').next().unwrap_or(name));
            let original = if deep.is_dir() { deep } else { source.join(name) };
            if !original.is_dir() {
                return Err(format!("there is no folder {}", original.display()).into());
            }
            symlink(original, folder.join(name))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_suite_has_a_list() {
        for suite in &SUITES {
            let list = suite.list_path(&crate::root());
            assert!(list.is_file(), "{}", list.display());
        }
    }
}
