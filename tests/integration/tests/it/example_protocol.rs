//! Tests that a protocol from another crate works like the built-in protocols: see `tests/example-protocol`.

use crate::harness::{
    Server, ServerOptions,
    cluster::{Cluster, LIMIT, tool},
    eventually, http,
    ports::free_address,
    users::{PASSWORD, operate, operator},
};

fn with_notes(options: ServerOptions) -> ServerOptions {
    options.program("holdfast-with-notes").listen("notes", &free_address().to_string())
}

/// Reads a note, or writes it if there is a `text`. Returns the status and the body of the response.
fn ask(server: &Server, user: &str, path: &str, text: Option<&str>) -> (u16, String) {
    let (method, body) = text.map_or(("GET", ""), |text| ("POST", text));
    let headers = [("user", user), ("password", PASSWORD), ("content-length", &body.len().to_string())];
    http::request_with_body(server.address("notes"), (method, path), &headers, body)
        .unwrap_or((0, String::new()))
}

#[test]
#[ignore = "cargo xtask test --more"]
fn notes_are_replicated_and_expire_although_the_first_node_has_no_listener() {
    let mut cluster = Cluster::plan("notes", &["a", "b", "c"]);
    cluster.grow(|options| with_notes(options).listen("notes", "off"));
    cluster.grow(|options| with_notes(options).flags(&["--set", "notes.ttl_ms=100"]));
    cluster.grow(|options| with_notes(options).flags(&["--set", "notes.ttl_ms=86400000"]));
    let (is_healthy, status) = tool(&["status", "--wait", "60"], cluster.nodes[0].http());
    assert!(is_healthy && status.contains("notes"), "{status}");
    assert!(cluster.nodes[1].banner().contains("curl --data hello"), "{}", cluster.nodes[1].said());

    let write = |at: usize, path| (ask(&cluster.nodes[at], "", path, Some("hello")).0 == 200).then_some(());
    eventually("a note is written", LIMIT, || write(2, "/kept"));
    eventually("a note is written", LIMIT, || write(1, "/brief"));
    assert!(
        http::metric(
            cluster.nodes[1].http(),
            "holdfast_protocol_requests_total{protocol=\"notes\",op=\"write\"}"
        ) > 0.0
    );
    eventually("the note expires", LIMIT, || {
        (ask(&cluster.nodes[2], "", "/brief", None).0 == 404).then_some(())
    });

    cluster.nodes[0].kill();
    cluster.nodes[2].kill();
    cluster.nodes[2].restart();
    let kept = eventually("the group has a leader", LIMIT, || {
        Some(ask(&cluster.nodes[2], "", "/kept", None)).filter(|(status, _)| [200, 404].contains(status))
    });
    assert_eq!(kept, (200, "hello".to_owned()));
}

#[test]
#[ignore = "cargo xtask test --more"]
fn the_protocol_has_settings_and_permissions() {
    for (setting, reason) in [("notes.ttl_ms=1", "out of its range"), ("notes.ttl=500", "tls, ttl_ms")] {
        let (code, output) =
            with_notes(ServerOptions::new("notes-settings")).flags(&["--set", setting]).refused();
        assert!(code == 78 && output.contains(reason), "{code}: {output}");
    }
    let server = with_notes(ServerOptions::new("notes-users")).requires_login().start();
    operate(&server, &["user", "add", "ann"]);
    operate(&server, &["grant", "ann", "read,write", "data:notes:ann-*"]);
    assert!(!operator(&server, &["grant", "ann", "read", "data:etcd:a"]).output().unwrap().status.success());
    assert_eq!(ask(&server, "ann", "/ann-1", Some("mine")).0, 200);
    assert_eq!(ask(&server, "ann", "/ann-1", None), (200, "mine".to_owned()));
    assert_eq!(ask(&server, "bob", "/ann-1", None).0, 403);
    let (status, reason) = ask(&server, "ann", "/bob-1", Some("yours"));
    assert!(status == 403 && reason.contains("<notes bob-1>"), "{status}: {reason}");
}
