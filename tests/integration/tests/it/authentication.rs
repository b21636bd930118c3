//! Tests users with real clients: logins, changes of passwords on several nodes and before a crash, and that secrets
//! stay secret.

use std::{
    fs,
    process::Command,
    time::{Duration, Instant},
};

use scylla::{
    client::session_builder::SessionBuilder,
    errors::{DbError, ExecutionError, RequestAttemptError},
};

use crate::{
    cql::rust::{keyspace, run},
    harness::{
        Program, Server, ServerOptions,
        cluster::{Cluster, LIMIT},
        eventually, http, java,
        raw_cql::{AUTH_SUCCESS, BAD_CREDENTIALS, PREPARE, RawCqlConnection, auth_response, frame, query},
        root,
        server::binary,
        users::{ADMIN, PASSWORD, operate, operator, text},
    },
    need_python,
};

#[test]
#[ignore = "cargo xtask test --more"]
fn the_python_driver_logs_in_and_gets_what_was_granted() {
    need_python!();
    let server = Server::start_with_users("login-python");
    let env = [("HOLDFAST_ADMIN_PASSWORD", PASSWORD)];
    assert_eq!(Program::start_with(&server, "cql/login.py", &[], &env).finish(), ["done"]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn kazoo_logs_in_with_sasl_and_with_digest() {
    need_python!();
    let server = Server::start_with_users("login-kazoo");
    for (name, permissions) in [("ann", "read,write"), ("ben", "read")] {
        operate(&server, &["user", "add", name]);
        operate(&server, &["grant", name, permissions, "znodes:/ann"]);
    }
    let env = [("HOLDFAST_PASSWORD", PASSWORD)];
    assert_eq!(Program::start_with(&server, "zookeeper/login.py", &[], &env).finish(), ["done"]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn the_java_driver_logs_in() {
    let Some(jars) = java::jars() else { return };
    let server = Server::start_with_users("login-java");
    let mut command = java::java(&jars);
    command.arg(root().join("tests/integration/java/CqlLogin.java")).args([&server.cql().to_string(), ADMIN]);
    command.env("HOLDFAST_PASSWORD", PASSWORD);
    let output = Program::start_command("CqlLogin.java", command).finish();
    assert_eq!(output.last().map(String::as_str), Some("done"), "{output:?}");
}

#[tokio::test]
async fn the_rust_driver_logs_in() {
    let server = Server::start_with_users("login-rust");
    let session = async |name: &str, password: &str| {
        Box::pin(SessionBuilder::new().known_node_addr(server.cql()).user(name, password).build()).await
    };
    let admin = session(ADMIN, PASSWORD).await.unwrap();
    keyspace(&admin, "shop").await;
    run(&admin, "CREATE TABLE t (id int PRIMARY KEY)").await;
    run(&admin, "CREATE ROLE ann WITH PASSWORD = 'a b' AND LOGIN = true").await;
    run(&admin, "GRANT SELECT ON shop.t TO ann").await;
    let ann = session("ann", "a b").await.unwrap();
    run(&ann, "SELECT * FROM shop.t").await;
    match ann.query_unpaged("INSERT INTO shop.t (id) VALUES (1)", ()).await {
        Err(ExecutionError::LastAttemptError(RequestAttemptError::DbError(DbError::Unauthorized, _))) => {}
        other => panic!("{other:?}"),
    }
    assert!(session("ann", "a c").await.is_err());
    assert!(Box::pin(SessionBuilder::new().known_node_addr(server.cql()).build()).await.is_err());
}

#[test]
fn commands_need_the_data_directory_or_a_password() {
    let server = Server::start_with_users("login-commands");
    operate(&server, &["nodes"]);
    let elsewhere = |user: &[&str], password: &str| {
        let mut command = Command::new(binary());
        command.args(["user", "list", "--data-dir", "/nonexistent", "--http", &server.http().to_string()]);
        command.args(user).env("HOLDFAST_PASSWORD", password).output().unwrap()
    };
    assert!(text(&elsewhere(&[], "")).contains("log in"));
    let listed = elsewhere(&["--user", ADMIN], PASSWORD);
    assert!(listed.status.success() && text(&listed).contains(ADMIN), "{}", text(&listed));
    assert!(!elsewhere(&["--user", ADMIN], "wrong").status.success());
    // The list of processes would show a password that is an argument.
    let with_password = operator(&server, &["user", "add", "ann", "--password", "x"]).output().unwrap();
    assert_eq!(with_password.status.code(), Some(2), "{}", text(&with_password));
    let own_secret = fs::metadata(server.data().join("operator-token")).unwrap();
    assert_eq!(std::os::unix::fs::PermissionsExt::mode(&own_secret.permissions()) & 0o777, 0o600);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_new_user_survives_a_crash() {
    let mut server = Server::start_with_users("login-crash");
    operate(&server, &["user", "add", "ann"]);
    server.kill();
    server.restart();
    assert!(RawCqlConnection::log_in(server.cql(), "ann", PASSWORD).is_ok());
    operate(&server, &["user", "drop", "ann"]);
    server.kill();
    server.restart();
    assert!(RawCqlConnection::log_in(server.cql(), "ann", PASSWORD).is_err());
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_new_password_is_valid_on_all_nodes_when_the_command_returns() {
    let first = Server::start_with_users("login-nodes-1");
    let join = |name: &str| {
        let token = operate_locally(&first, &["token"]);
        let flags = ["--join", &first.node().to_string(), "--token", token.trim()];
        ServerOptions::new(name).requires_login().flags(&flags).start()
    };
    let nodes = [join("login-nodes-2"), join("login-nodes-3"), first];
    for node in &nodes {
        eventually("the status is ok", LIMIT, || {
            let output = operator(node, &["status"]).output().unwrap();
            (output.status.success() && text(&output).contains("3 nodes")).then_some(())
        });
    }
    for round in 0..6 {
        let changed_by = &nodes[round % nodes.len()];
        let password = format!("password {round}");
        let mut command = operator(changed_by, &["user", "passwd", ADMIN]);
        let output = command.env("HOLDFAST_NEW_PASSWORD", &password).output().unwrap();
        assert!(output.status.success(), "{}", text(&output));
        for node in &nodes {
            let login = RawCqlConnection::log_in(node.cql(), ADMIN, &password);
            assert!(login.is_ok(), "round {round}: {:?}", login.err());
        }
    }
    for node in &nodes {
        assert!(RawCqlConnection::log_in(node.cql(), ADMIN, PASSWORD).is_err(), "an old password is valid");
    }
}

#[test]
#[ignore = "cargo xtask test --more"]
fn logins_begin_with_the_first_node_that_demands_them_and_end_with_the_last() {
    let mut cluster = Cluster::plan("login-steps", &["a", "b", "c"]);
    (0..3).for_each(|_| cluster.grow(|options| options.flags(&["--set", "auth.required=false"])));
    cluster.settle();
    operate(&cluster.nodes[0], &["user", "add", ADMIN, "--superuser"]);
    let mut stranger = RawCqlConnection::open(cluster.nodes[2].cql());
    let restart = |node: &mut Server, setting: &str| {
        node.stop("TERM");
        node.add_flags(&["--set", setting]);
        node.restart();
    };
    let await_status = |node: &Server, wanted: u16| {
        let is_wanted = || http::get(node.http(), "/access").unwrap().0 == wanted;
        eventually("the other nodes follow", LIMIT, || is_wanted().then_some(()));
    };

    restart(&mut cluster.nodes[0], "auth.required=true");
    await_status(&cluster.nodes[2], 401);
    assert!(
        stranger.recv().is_err_and(|error| error.kind() != std::io::ErrorKind::WouldBlock),
        "a connection without a login is still open"
    );
    RawCqlConnection::log_in(cluster.nodes[2].cql(), ADMIN, PASSWORD).unwrap();

    // A node knows the demand from its own disk, also while it reaches no other node.
    cluster.nodes.iter_mut().for_each(Server::kill);
    cluster.nodes[2].begin_restart();
    let answer = eventually("the node answers", LIMIT, || http::get(cluster.nodes[2].http(), "/access").ok());
    assert_ne!(answer.0, 200);
    cluster.nodes[0].add_flags(&["--set", "auth.required=false"]);
    cluster.nodes[..2].iter_mut().for_each(Server::restart);
    cluster.nodes[2].wait_until_ready();
    cluster.nodes.iter().for_each(|node| await_status(node, 200));
}

#[test]
fn a_file_with_a_password_may_be_saved_in_any_usual_way() {
    let server = Server::start_with_users("login-saved");
    let utf16 = |text: &str| Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));
    let file = server.scratch().join("password");
    for (password, content) in
        [("é one", "\u{feff}é one\r\n\r\n".as_bytes().to_vec()), ("é two", utf16("\u{feff}é two\r\n"))]
    {
        fs::write(&file, content).unwrap();
        let mut command = operator(&server, &["user", "passwd", ADMIN]);
        let output =
            command.arg("--password-file").arg(&file).env_remove("HOLDFAST_NEW_PASSWORD").output().unwrap();
        assert!(output.status.success(), "{}", text(&output));
        assert!(RawCqlConnection::log_in(server.cql(), ADMIN, password).is_ok(), "{password}");
    }
}

/// Runs a command that only reads the data directory of a node, and returns its standard output.
fn operate_locally(server: &Server, arguments: &[&str]) -> String {
    let output =
        Command::new(binary()).args(arguments).arg("--data-dir").arg(server.data()).output().unwrap();
    assert!(output.status.success(), "{}", text(&output));
    String::from_utf8(output.stdout).unwrap()
}

#[test]
#[ignore = "cargo xtask test --more"]
fn failed_logins_take_longer_and_do_not_tell_which_users_exist() {
    let server = Server::start_with_users("login-slow");
    let mut client = RawCqlConnection::without_login(server.cql());
    let mut fail = |name: &str, password: &str| {
        let (code, message) = client.call(&auth_response(name, password)).error().unwrap();
        assert_eq!(code, BAD_CREDENTIALS);
        message.replace(name, "NAME")
    };
    assert_eq!(fail(ADMIN, "wrong"), fail("nobody", "wrong"));
    let began = Instant::now();
    for attempt in 0..5 {
        fail("nobody", &format!("guess {attempt}"));
    }
    // After three failures, the server waits for 250 ms, and then for twice as long each time.
    assert!(began.elapsed() > Duration::from_millis(250 + 500 + 1000), "{:?}", began.elapsed());
    // Others at the same address are not locked out.
    assert_eq!(client.call(&auth_response(ADMIN, PASSWORD)).opcode, AUTH_SUCCESS);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn no_file_contains_a_password_or_a_token() {
    let mut server = Server::start_with_users("login-secrets");
    // Without a given password, the commands print a random one.
    let generated = |arguments: &[&str]| {
        let output = operator(&server, arguments).env_remove("HOLDFAST_NEW_PASSWORD").output().unwrap();
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    };
    let mut secrets = vec![PASSWORD.to_owned(), generated(&["user", "add", "ann"])];
    assert!(RawCqlConnection::log_in(server.cql(), "ann", &secrets[1]).is_ok());
    secrets.push(generated(&["user", "token", "ann"]));
    let authorization = format!("Bearer {}", secrets[2]);
    let answer = http::request(server.http(), "GET", "/access", &[("authorization", &authorization)]);
    assert_eq!(answer.unwrap().0, 200);

    let mut admin = RawCqlConnection::log_in(server.cql(), ADMIN, PASSWORD).unwrap();
    for (secret, statement, succeeds) in [
        ("secret-altered", "ALTER ROLE ann WITH PASSWORD = 'secret-altered'", true),
        ("secret-existing", "CREATE ROLE ann WITH PASSWORD = 'secret-existing'", false),
        ("secret-mistyped", "CREATE ROLE ben WITH PASSWORD = 'secret-mistyped' AND LOGIN = tru", false),
        ("secret-in-user", "CREATE USER cay WITH PASSWORD 'secret-in-user'", true),
    ] {
        let mut traced = query(1, statement);
        traced[1] = 2;
        assert_eq!(admin.call(&traced).is_result(), succeeds, "{statement}");
        let prepared = [&(statement.len() as u32).to_be_bytes()[..], statement.as_bytes()].concat();
        admin.call(&frame(1, PREPARE, &prepared));
        secrets.push(secret.to_owned());
    }
    // Superusers can read the statements of others.
    for table in ["system_traces.sessions", "system_traces.events", "system.prepared_statements"] {
        let rows = String::from_utf8_lossy(&admin.must(&format!("SELECT * FROM {table}")).body).into_owned();
        assert!(secrets.iter().all(|secret| !rows.contains(secret.as_str())), "{table}: {rows}");
    }
    secrets.push("secret-guessed".to_owned());
    assert!(RawCqlConnection::log_in(server.cql(), "ann", "secret-guessed").is_err());
    secrets.push(fs::read_to_string(server.data().join("operator-token")).unwrap());

    let arguments = fs::read_to_string(format!("/proc/{}/cmdline", server.pid())).unwrap();
    assert!(secrets.iter().all(|secret| !arguments.contains(secret.as_str())));
    assert!(server.stop("TERM").success());
    // The folder has the server's output, its audit log and its data.
    let mut grep = Command::new("grep");
    grep.args(["--recursive", "--text", "--fixed-strings", "--files-with-matches"]);
    for secret in &secrets {
        grep.args(["-e", secret]);
    }
    let found = grep.arg(server.scratch()).output().unwrap();
    assert_eq!((found.status.code(), text(&found)), (Some(1), String::new()));
    let audit_log = fs::read_to_string(server.data().join("audit/audit.jsonl")).unwrap();
    let events: Vec<serde_json::Value> =
        audit_log.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    for (who, what, outcome) in [
        ("ann", "login", "allowed"),
        ("ann", "login", "refused"),
        (ADMIN, "CREATE ROLE cay WITH SUPERUSER = false AND LOGIN = true", "allowed"),
    ] {
        let is_it = |event: &&serde_json::Value| {
            event["who"] == who && event["what"] == what && event["outcome"] == outcome
        };
        assert!(
            events.iter().find(is_it).is_some_and(|event| event["address"] == "127.0.0.1"),
            "{audit_log}"
        );
    }
}
