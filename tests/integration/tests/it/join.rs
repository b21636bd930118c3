//! Tests nodes that join a cluster with a token, and nodes that create a cluster together.

use std::{fs, net::SocketAddr, path::Path, process::Command, time::Duration};

use crate::harness::{
    Program, Server, ServerOptions,
    cluster::{LIMIT, certificates, launch, tool},
    eventually, http,
    ports::free_address,
    server::binary,
};

/// Runs `holdfast token`. Returns the token from standard output, and the explanation from standard error.
fn token(arguments: &[&str]) -> (String, String) {
    let output = Command::new(binary()).arg("token").args(arguments).output().unwrap();
    let [token, explanation] = [output.stdout, output.stderr].map(|text| String::from_utf8(text).unwrap());
    (token.trim_end().to_owned(), explanation)
}

fn token_of(data: &Path) -> String {
    let (token, explanation) = token(&["--data-dir", data.to_str().unwrap()]);
    assert!(!token.is_empty() && !token.contains(char::is_whitespace), "{token}{explanation}");
    token
}

/// Waits until a node reports a cluster of `count` nodes without problems.
fn wait_until_healthy(node: &Server, count: usize) {
    eventually("the status is ok", LIMIT, || {
        let (done, output) = tool(&["status"], node.http());
        (done && output.contains(&format!(": {count} node"))).then_some(())
    });
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_node_joins_with_a_token_through_any_node_and_restarts_without_it() {
    let mut first = Server::start("token-first");
    let address_of = |server: &Server| server.node().to_string();
    let second = ServerOptions::new("token-second").flags(&[
        "--join",
        &address_of(&first),
        "--token",
        &token_of(first.data()),
    ]);
    let mut second = second.start();
    let (token, explanation) = token(&["--data-dir", second.data().to_str().unwrap(), "--minutes", "5"]);
    assert!(
        explanation.contains(&format!("--join {}", second.node())) && explanation.contains("5 minutes"),
        "{explanation}"
    );
    // Nobody listens at the first of the two addresses.
    let addresses = format!("127.0.0.1:1,{}", second.node());
    let third = ServerOptions::new("token-third").flags(&["--join", &addresses, "--token", &token]).start();
    wait_until_healthy(&third, 3);

    first.kill();
    second.stop("TERM");
    for member in [&first, &second] {
        let (code, output) =
            ServerOptions::new("token-no-peers").over(member.data()).listen("node", "off").refused();
        assert!(code == 78 && output.contains("add --listen node="), "{code}: {output}");
    }
    second.drop_flag("--token");
    second.restart();
    first.restart();
    wait_until_healthy(&first, 3);
    for server in [&first, &second, &third] {
        let secret = fs::metadata(server.data().join("SECRET")).unwrap();
        assert_eq!(std::os::unix::fs::PermissionsExt::mode(&secret.permissions()) & 0o777, 0o600);
    }
}

#[test]
#[ignore = "cargo xtask test --more"]
fn the_first_node_founds_no_second_cluster_on_an_empty_disk() {
    let address = format!("127.0.0.2:{}", free_address().port());
    let mut first = ServerOptions::new("empty-first").listen("node", &address).start();
    let token = token_of(first.data());
    let mut others = ["empty-second", "empty-third"]
        .map(|name| ServerOptions::new(name).flags(&["--join", &address, "--token", &token]).start());
    wait_until_healthy(&first, 3);
    let lose_disk = |first: &Server| fs::remove_dir_all(first.data()).unwrap();

    first.kill();
    lose_disk(&first);
    let (code, said) = first.refused();
    assert!(
        code == 65 && said.contains("expects a member of its own cluster") && said.contains("mounted"),
        "{said}"
    );
    let (code, said) = first.refused();
    assert!(code == 65 && said.contains("a second cluster was founded here"), "{said}");

    // The first node also stops if its peers start only after it has founded a second cluster.
    lose_disk(&first);
    others.iter_mut().for_each(Server::kill);
    first.restart();
    others.iter_mut().for_each(|other| other.drop_flag("--token"));
    others.iter_mut().for_each(Server::begin_restart);
    assert_eq!(first.wait_until_ended().code(), Some(65));

    lose_disk(&first);
    others.iter_mut().for_each(Server::wait_until_ready);
    first.add_flags(&["--join", &others[0].node().to_string(), "--token", &token]);
    first.restart();
    wait_until_healthy(&first, 3);
}

#[test]
fn the_first_node_founds_no_second_cluster_if_all_nodes_name_only_it() {
    let address = format!("127.0.0.2:{}", free_address().port());
    let flags = ["--join", &address, "--token", &token(&["--new"]).0];
    let mut first = ServerOptions::new("empty-named-first").listen("node", &address).flags(&flags).start();
    let _second = ServerOptions::new("empty-named-second").flags(&flags).start();
    wait_until_healthy(&first, 2);

    first.kill();
    fs::remove_dir_all(first.data()).unwrap();
    let (code, said) = first.refused();
    assert!(code == 65 && said.contains("expects a member of its own cluster"), "{said}");
}

#[test]
fn with_certificates_from_files_a_late_peer_stops_the_first_node_on_an_empty_disk() {
    let certificates = certificates("empty-certified");
    let address = SocketAddr::from(([127, 0, 0, 2], free_address().port()));
    let options = |name, join| launch(name, certificates.path(), "a", join);
    let mut first = options("empty-certified-first", None).listen("node", &address.to_string()).start();
    let mut second = options("empty-certified-second", Some(address)).start();
    wait_until_healthy(&first, 2);
    [&mut first, &mut second].into_iter().for_each(Server::kill);
    fs::remove_dir_all(first.data()).unwrap();

    first.restart();
    second.begin_restart();
    assert_eq!(first.wait_until_ended().code(), Some(65));
    assert!(first.said().contains("expects a member of its own cluster"), "{}", first.said());
    eventually("the peer goes on", LIMIT, || {
        second.said().contains("has founded a second cluster").then_some(())
    });
    assert!(!second.said().contains("rejects this node"), "{}", second.said());
}

#[test]
fn a_node_with_a_wrong_token_or_none_reports_the_reason() {
    let (server, other) = (Server::start("token-own"), Server::start("token-other"));
    let address = server.node().to_string();
    let join =
        |name: &str, token: &str| ServerOptions::new(name).flags(&["--join", &address, "--token", token]);
    let (code, output) = ServerOptions::new("token-unused").environment(&[("HOLDFAST_TOKEN", "x")]).refused();
    assert!(code == 78 && output.contains("unset HOLDFAST_TOKEN"), "{code}: {output}");
    let foreign = join("token-foreign", &token_of(other.data()));
    let (code, output) = foreign.refused();
    assert!(code == 65 && output.contains("does not belong to the cluster of the token"), "{code}: {output}");
    // A token of the right cluster, with one wrong character.
    let own = token_of(server.data());
    let mut wrong = own.clone();
    wrong.replace_range(own.len() - 1.., if own.ends_with('0') { "1" } else { "0" });
    let (code, output) = join("token-wrong", &wrong).refused();
    assert!(code == 65 && output.contains("the token is wrong"), "{code}: {output}");
    let (code, output) = join("token-cut", &own[..20]).refused();
    assert!(
        code == 78 && output.contains("not copied whole") && !output.contains(&own[..20]),
        "{code}: {output}"
    );
    let (code, output) = ServerOptions::new("token-none").flags(&["--join", &address]).refused();
    assert!(code == 78 && output.contains("holdfast token"), "{code}: {output}");
    let (nothing, message) = token(&["--data-dir", server.scratch().to_str().unwrap()]);
    assert!(nothing.is_empty() && message.contains("no secret"), "{message}");
    wait_until_healthy(&server, 1);
}

/// This test waits for a minute, while other tests run.
#[test]
#[ignore = "cargo xtask test --long delays"]
fn a_token_expires_after_its_lifetime() {
    let server = Server::start("token-old");
    let (token, explanation) = token(&["--data-dir", server.data().to_str().unwrap(), "--minutes", "1"]);
    assert!(explanation.contains("1 minute"), "{explanation}");
    std::thread::sleep(Duration::from_secs(61));
    let late =
        ServerOptions::new("token-late").flags(&["--join", &server.node().to_string(), "--token", &token]);
    let (code, output) = late.refused();
    assert!(code == 65 && output.contains("the token was good until"), "{code}: {output}");
    wait_until_healthy(&server, 1);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn nodes_with_the_same_arguments_create_one_cluster() {
    let (token, explanation) = token(&["--new"]);
    assert!(explanation.contains("secret"), "{explanation}");
    let addresses = [(); 3].map(|()| free_address().to_string());
    let peers = addresses.join(",");
    let begin = |at: usize| {
        let server_options = ServerOptions::new(&format!("alike-{at}")).listen("node", &addresses[at]);
        server_options.flags(&["--join", &peers, "--token", &token]).begin()
    };
    let mut nodes = vec![begin(0), begin(1)];
    // While one node is missing, the other nodes do not create a cluster, because the missing node could already belong
    // to a cluster.
    std::thread::sleep(Duration::from_secs(2));
    assert!(nodes.iter().all(|node| !node.data().join("IDENTITY").exists()));
    nodes.push(begin(2));
    nodes.iter_mut().for_each(Server::wait_until_ready);
    wait_until_healthy(&nodes[2], 3);
    for node in &mut nodes {
        node.kill();
        node.restart();
    }
    wait_until_healthy(&nodes[0], 3);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn the_demo_shows_what_each_node_can_do() {
    let [.., high, low] = std::process::id().to_be_bytes();
    let test_dir = crate::harness::TestDir::new("demo");
    let keys = r#"
        wait_for() { for _ in $(seq 300); do grep -q "$1" out && return; sleep 0.2; done; echo "never: $1" >&2; exit 1; }
        mkfifo keys; "$0" demo --from "$1" < keys > out & exec 3> keys
        wait_for 'node 1 takes writes'; wait_for 'node 2 takes writes'; wait_for 'node 3 takes writes'
        wait_for 'node 2 serves rows at ONE, QUORUM, ALL'
        printf 2c >&3; wait_for 'node 2 refuses writes'; wait_for 'node 2 serves rows at ONE$'
        wait_for 'node 1 serves rows at ONE, QUORUM$'
        printf c >&3; wait_for 'node 2 has caught up'
        printf 3k >&3; wait_for 'node 3: killed'; wait_for 'node 3 takes no writes'
        printf q >&3; wait; cat out
    "#;
    let output = Command::new("sh")
        .args(["-c", keys])
        .arg(binary())
        .arg(format!("127.72.{high}.{}", low.clamp(1, 250)))
        .current_dir(test_dir.path())
        .output()
        .unwrap();
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{text}{}", String::from_utf8_lossy(&output.stderr));
    assert!(text.trim_end().ends_with("stopping"), "{text}");
}

#[test]
#[ignore = "cargo xtask test --long clients"]
fn the_demo_with_regions_has_delays_and_outlasts_the_loss_of_its_home() {
    let [.., high, low] = std::process::id().to_be_bytes();
    let ip = format!("127.74.{high}.{}", low.clamp(1, 250));
    let mut demo = Command::new(binary());
    demo.args(["demo", "--regions", "--from", &ip]);
    let mut demo = Program::start_command("demo", demo);
    let page = demo.expect("console: http://", 2 * LIMIT).trim_end_matches('/').parse().unwrap();
    // Waits until SQL and S3 work at these nodes. Once all nodes vote, each write takes a round trip.
    let await_writes = |indexes: &[usize], leads_all: Option<usize>| {
        eventually("the regions take writes", 2 * LIMIT, || {
            let state: serde_json::Value = serde_json::from_str(&http::get(page, "/demo").ok()?.1).ok()?;
            let leads =
                |at: usize| state["nodes"][at]["leads"].as_array().is_some_and(|groups| !groups.is_empty());
            let outcomes = indexes.iter().flat_map(|at| {
                ["sql_write", "s3_write"].map(|probe| state["nodes"][at]["outcomes"][probe].as_f64())
            });
            let fastest = outcomes.collect::<Option<Vec<_>>>()?.into_iter().reduce(f64::min);
            fastest
                .filter(|seconds| *seconds >= 0.08)
                .filter(|_| leads_all.is_none_or(|home| (0..3).all(|at| leads(at) == (at == home))))
        })
    };
    await_writes(&[0, 1, 2], Some(0));
    assert_eq!(http::request(page, "POST", "/demo/1/kill", &[("x-holdfast-order", "1")]).unwrap().0, 200);
    for event in ["node 1: killed", "leads, in term"] {
        while !demo.line(LIMIT).contains(event) {}
    }
    // The outcomes from before the loss are replaced within this time.
    std::thread::sleep(std::time::Duration::from_secs(4));
    await_writes(&[1, 2], None);
}
