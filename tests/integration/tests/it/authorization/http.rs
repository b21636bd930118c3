//! Tests every path of the HTTP API.

use std::net::SocketAddr;

use super::source;
use crate::harness::{
    Server, http,
    users::{ADMIN, PASSWORD, operate},
};

const UNAUTHORIZED: u16 = 401;
const FORBIDDEN: u16 = 403;

/// Paths that need no login.
const PUBLIC: [&str; 3] = ["/health", "/ready", "/openapi.json"];
/// Path that returns the permissions of the user who sends the request.
const OWN: &str = "/access";
/// Path that only superusers may use.
const START_BACKUPS: &str = "/backup/start";
/// Body for [`START_BACKUPS`]. A node refuses this relative path, but only after it has checked the permissions.
const SCHEDULE: &str = r#"{"url": "relative", "every_s": 60, "keep_s": 600, "plaintext": true}"#;

/// Returns the status of the response to a request with a bearer token.
fn status(address: SocketAddr, (method, path): (&str, &str), token: &str) -> u16 {
    let authorization = format!("Bearer {token}");
    let body = if path == START_BACKUPS { SCHEDULE } else { "" };
    let length = body.len().to_string();
    let headers =
        [("authorization", &*authorization), ("x-holdfast-order", "1"), ("content-length", &length)];
    http::request_with_body(address, (method, path), &headers, body).unwrap().0
}

/// Returns all described paths for GET requests, except those of data, which `http_api.rs` tests.
fn pages(address: SocketAddr) -> Vec<String> {
    let description: serde_json::Value = http::get(address, "/openapi.json").unwrap().1.parse().unwrap();
    let paths = description["paths"].as_object().unwrap().iter();
    let pages = paths.filter(|(path, operations)| !path.contains('{') && operations.get("get").is_some());
    pages.map(|(path, _)| path.clone()).collect()
}

/// Returns the paths of all commands. Each has its own match arm in the source code, such as `["nodes", id, "forget"]`.
fn commands() -> Vec<String> {
    let arms = source("server/src/http_api/admin.rs", "fn parse_path", "#[cfg(test)]");
    let arms = arms.lines().filter_map(|line| line.trim().strip_prefix('[')?.split_once(']'));
    let part =
        |part: &str| part.trim().strip_prefix('"').map_or("1", |text| text.trim_end_matches('"')).to_owned();
    let path = |arm: &str| format!("/{}", arm.split(',').map(part).collect::<Vec<_>>().join("/"));
    let mut commands: Vec<String> = arms.map(|(arm, _)| path(arm)).collect();
    commands.push(OWN.to_owned());
    commands.extend(backup_commands());
    commands
}

/// Returns the paths of the commands for backups and snapshots, which the head of their source file lists.
fn backup_commands() -> Vec<String> {
    let list = source("server/src/http_api/backups.rs", "```text", "```");
    let paths = list.lines().filter_map(|line| line.strip_prefix("//! POST ")?.split(' ').next());
    paths.map(str::to_owned).collect()
}

#[test]
fn no_path_is_answered_without_a_permission() {
    let server = Server::start_with_users("walk-http");
    let address = server.http();
    operate(&server, &["user", "add", "ann"]);
    let ann = operate(&server, &["user", "token", "ann"]).trim().to_owned();
    let (pages, commands) = (pages(address), commands());
    assert!(pages.len() >= 9 && commands.contains(&"/nodes/1/forget".to_owned()), "{pages:?} {commands:?}");
    let requests = || {
        let pages = pages.iter().flat_map(|path| [("GET", &**path), ("HEAD", &**path)]);
        pages.chain(commands.iter().map(|path| ("POST", &**path)))
    };

    for request in requests() {
        let (code, _) = http::request(address, request.0, request.1, &[("x-holdfast-order", "1")]).unwrap();
        let expected = if PUBLIC.contains(&request.1) { 200 } else { UNAUTHORIZED };
        assert_eq!(code, expected, "{request:?} without a login");
    }
    let is_open = |(method, path): (&str, &str)| {
        method != "POST" && (PUBLIC.contains(&path) || [OWN, "/session"].contains(&path))
    };
    for request in requests() {
        let expected = if is_open(request) { 200 } else { FORBIDDEN };
        // The body of a change of roles is checked first. This request has none.
        let expected = if request == ("POST", OWN) { 400 } else { expected };
        assert_eq!(status(address, request, &ann), expected, "{request:?} without a permission");
    }

    // The permission to read the state of the cluster opens neither commands nor the backup.
    operate(&server, &["grant", "ann", "describe", "cluster"]);
    for request in requests().filter(|request| !is_open(*request) && *request != ("POST", OWN)) {
        let expected = if request.0 == "POST" || request.1 == "/catalog" { FORBIDDEN } else { 200 };
        assert_eq!(status(address, request, &ann), expected, "{request:?}");
    }
    operate(&server, &["revoke", "ann", "describe", "cluster"]);
    assert_eq!(status(address, ("GET", "/nodes"), &ann), FORBIDDEN);
    operate(&server, &["user", "drop", "ann"]);
    assert_eq!(status(address, ("GET", OWN), &ann), UNAUTHORIZED);
}

#[test]
fn a_logout_ends_its_own_token_and_no_other_one() {
    let mut server = Server::start_with_users("walk-http-logout");
    let log_in = |address| {
        let body = serde_json::json!({"name": ADMIN, "password": PASSWORD}).to_string();
        let headers = [("x-holdfast-order", "1"), ("content-length", &*body.len().to_string())];
        let answer = http::request_with_body(address, ("POST", "/login"), &headers, &body).unwrap().1;
        answer.parse::<serde_json::Value>().unwrap()["token"].as_str().expect(&answer).to_owned()
    };
    let ended = log_in(server.http());
    assert_eq!(status(server.http(), ("POST", "/logout"), &ended), 200);
    let later = log_in(server.http());
    let lasting = operate(&server, &["user", "token", ADMIN]);
    assert_eq!(status(server.http(), ("POST", "/logout"), lasting.trim()), 400);

    server.kill();
    server.restart();
    let statuses = [&*ended, &later, lasting.trim()].map(|token| status(server.http(), ("GET", OWN), token));
    assert_eq!(statuses, [UNAUTHORIZED, 200, 200]);
}

#[test]
fn only_a_superuser_starts_backups() {
    let server = Server::start_with_users("walk-http-backups");
    operate(&server, &["user", "add", "ann"]);
    operate(&server, &["grant", "ann", "alter", "cluster"]);
    let [admin, ann] = [ADMIN, "ann"].map(|name| operate(&server, &["user", "token", name]));
    let commands = backup_commands();
    assert!(commands.len() >= 4 && commands.contains(&START_BACKUPS.to_owned()), "{commands:?}");
    for path in commands {
        let expected = if path == START_BACKUPS { FORBIDDEN } else { 200 };
        assert_eq!(status(server.http(), ("POST", &path), ann.trim()), expected, "{path}");
    }
    assert_eq!(status(server.http(), ("POST", START_BACKUPS), admin.trim()), 400);
}
