//! Tests TLS with real clients: TLS and unencrypted connections on one port, TLS only, client certificates, and
//! certificates that change while the server runs.

use std::{
    fs,
    io::{ErrorKind, Read, Write},
    path::Path,
    time::Duration,
};

use crate::{
    harness::{
        Program, Server, ServerOptions,
        certificates::Authority,
        eventually, raw_zookeeper,
        users::{ADMIN, PASSWORD, operate},
    },
    need_python,
};

const SOON: Duration = Duration::from_secs(60);

/// Returns the options of a server with a certificate and with `settings`, and the authority that signed the
/// certificate. The authority's own certificate is in `ca.pem`.
pub(crate) fn launch(name: &str, settings: &str) -> (ServerOptions, Authority) {
    let server_options = ServerOptions::new(name);
    let authority = Authority::new("an authority");
    let folder = server_options.scratch().to_owned();
    authority.publish(&folder.join("ca.pem"));
    authority.sign(&folder, "server", 2999);
    authority.sign(&folder, "worker", 2999);
    let tls = "[tls]\ncertificate = \"server.pem\"\nkey = \"server.key\"\nreload_ms = 100\n";
    (server_options.config(&format!("{tls}{settings}")), authority)
}

fn run(server: &Server, program: &str, args: &[&str]) {
    let folder = server.scratch().to_str().unwrap().to_owned();
    let program = Program::start_with(server, program, args, &[("HOLDFAST_TLS", &folder)]);
    assert_eq!(program.finish(), ["done"]);
}

/// Creates a certificate of another authority, and an expired certificate. The server must reject both.
fn create_bad_certificates(folder: &Path, authority: &Authority) {
    let other = Authority::new("another authority");
    other.publish(&folder.join("other-ca.pem"));
    other.sign(folder, "stranger", 2999);
    authority.sign(folder, "expired", 2001);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn kazoo_connects_with_and_without_tls_on_one_port() {
    need_python!();
    let (launch, authority) = launch("tls-both", "[zookeeper]\ntls = \"optional\"\n");
    create_bad_certificates(launch.scratch(), &authority);
    run(&launch.start(), "zookeeper/tls.py", &["optional"]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn kazoo_is_authenticated_by_its_certificate() {
    need_python!();
    let settings = "client_ca = \"ca.pem\"\n[zookeeper]\ntls = \"required\"\n";
    let (launch, authority) = launch("tls-required", settings);
    create_bad_certificates(launch.scratch(), &authority);
    authority.sign(launch.scratch(), "colleague", 2999);
    let server = launch.start();
    run(&server, "zookeeper/tls.py", &["required"]);
    // A client without TLS gets no answer at all, not even the version of the server.
    let mut unencrypted = raw_zookeeper::RawZooKeeperConnection::silent(server.zookeeper());
    unencrypted.write_all(b"srvr").unwrap();
    let mut answer = Vec::new();
    match unencrypted.read_to_end(&mut answer) {
        Ok(_) => {}
        Err(error) => assert_eq!(error.kind(), ErrorKind::ConnectionReset),
    }
    assert_eq!(answer, b"");
}

/// The server looks at the first byte of each connection to detect TLS. The server must release the buffer for this
/// byte afterwards.
#[test]
#[ignore = "cargo xtask test --more"]
fn an_idle_unencrypted_session_needs_little_memory_if_tls_is_optional() {
    let [optional, off] = ["optional", "off"].map(|tls| {
        let server = launch("tls-idle", &format!("[zookeeper]\ntls = \"{tls}\"\n")).0.start();
        let open = |count| {
            Vec::from_iter(
                (0..count).map(|_| raw_zookeeper::RawZooKeeperConnection::open(server.zookeeper())),
            )
        };
        let _warm = open(200);
        let before = server.resident_bytes();
        let sessions = open(600);
        server.resident_bytes().saturating_sub(before) / sessions.len() as u64
    });
    println!("bytes per session: {optional}, and {off} without TLS");
    // Both figures vary by about 500 bytes.
    assert!(optional < off + (2 << 10));
}

#[test]
#[ignore = "cargo xtask test --more"]
fn the_cassandra_driver_and_an_http_client_connect_with_tls() {
    need_python!();
    let settings = "[cql]\ntls = \"required\"\n[http]\ntls = \"optional\"\n";
    let (launch, authority) = launch("tls-cql", settings);
    create_bad_certificates(launch.scratch(), &authority);
    run(&launch.start(), "cql/tls.py", &[]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn clients_of_cassandra_etcd_and_kafka_log_in_with_a_password_or_a_certificate() {
    need_python!();
    let protocols = "[cql]\ntls = \"required\"\n[etcd]\ntls = \"required\"\n[kafka]\ntls = \"required\"\n";
    let settings = format!(
        "client_ca = \"clients.pem\"\nclient_auth = \"want\"\n{protocols}[kafka.secure]\ntls = \"required\"\n"
    );
    let (launch, _) = launch("tls-login", &settings);
    // The clients read `ca.pem` too, and gRPC accepts no BOM.
    fs::copy(launch.scratch().join("ca.pem"), launch.scratch().join("clients.pem")).unwrap();
    for name in ["clients.pem", "server.pem", "server.key"] {
        let file = launch.scratch().join(name);
        let saved_on_windows =
            format!("\u{feff}{}", fs::read_to_string(&file).unwrap().replace('\n', "\r\n"));
        fs::write(file, saved_on_windows).unwrap();
    }
    let launch = launch.listen("kafka.secure", "127.0.0.1:0").listen("kafka.plain", "127.0.0.1:0");
    let server = launch.requires_login().start();
    operate(&server, &["user", "add", ADMIN, "--superuser"]);
    operate(&server, &["user", "certificate", ADMIN, "subject=CN=worker,O=Example"]);
    run(&server, "cql/certificate.py", &[PASSWORD]);
    let certificate = server.scratch().join("worker.pem");
    operate(&server, &["user", "certificate", ADMIN, "--file", certificate.to_str().unwrap()]);
    run(&server, "etcd/tls.py", &[PASSWORD]);
    let [secure, plain] = ["kafka.secure", "kafka.plain"].map(|name| server.address(name).to_string());
    run(&server, "kafka/tls.py", &[PASSWORD, &secure, &plain]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn clients_of_postgresql_ask_for_tls_and_log_in_with_a_password_or_a_certificate() {
    need_python!();
    let settings = "client_ca = \"ca.pem\"\nclient_auth = \"want\"\n[postgresql]\ntls = \"required\"\n";
    let server = launch("tls-postgresql", settings).0.requires_login().start();
    operate(&server, &["user", "add", ADMIN, "--superuser"]);
    operate(&server, &["user", "certificate", ADMIN, "CN=worker,O=Example"]);
    run(&server, "postgresql/tls.py", &[PASSWORD]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn boto3_uses_the_operations_with_tls() {
    need_python!();
    run(&launch("tls-s3", "[s3]\ntls = \"required\"\n").0.start(), "s3/objects.py", &[]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn certificates_can_be_replaced_while_the_server_runs() {
    need_python!();
    let (launch, _) = launch("tls-reload", "[zookeeper]\ntls = \"optional\"\n");
    let server = launch.start();
    let folder = server.scratch().to_owned();
    let env = [("HOLDFAST_TLS", folder.to_str().unwrap())];
    let mut program = Program::start_with(&server, "zookeeper/tls.py", &["reload"], &env);
    program.expect("connected", SOON);

    // If the key does not belong to the certificate, the server logs an error and keeps the old certificate.
    let good = fs::read(folder.join("server.key")).unwrap();
    fs::copy(folder.join("worker.key"), folder.join("server.key")).unwrap();
    let message = "new certificates do not work; the old ones stay";
    eventually("the error is logged", SOON, || server.said().contains(message).then_some(()));
    assert!(server.said().contains("server.pem: does not go with server.key"), "{}", server.said());
    program.tell("same");
    program.expect("connected", SOON);
    fs::write(folder.join("server.key"), good).unwrap();

    let successor = Authority::new("its successor");
    successor.publish(&folder.join("new-ca.pem"));
    successor.sign(&folder, "server", 2999);
    program.tell("changed");
    assert_eq!(program.finish().last().unwrap(), "done");
}

#[test]
fn a_server_with_wrong_certificates_does_not_start_and_reports_the_reason() {
    let (launch, _) = launch("tls-refused", "[zookeeper]\ntls = \"optional\"\n");
    let folder = launch.scratch().to_owned();
    fs::copy(folder.join("worker.key"), folder.join("server.key")).unwrap();
    let (code, output) = launch.refused();
    assert!(code == 78 && output.contains("tls: server.pem: does not go with server.key"), "{code} {output}");
    fs::remove_file(folder.join("server.key")).unwrap();
    let (code, output) = launch.refused();
    assert!(code == 78 && output.contains("tls: server.key: No such file"), "{code} {output}");
    let (code, output) = ServerOptions::new("tls-nothing").flags(&["--set", "cql.tls=required"]).refused();
    assert!(code == 78 && output.contains("cql.tls needs tls.certificate and tls.key"), "{code} {output}");
}
