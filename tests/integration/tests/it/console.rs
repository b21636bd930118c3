//! Drives the console, and a page that uses GCS, in Chromium with Playwright. The steps are in `tests/integration/node/console`.

use std::{env, process::Command, time::Duration};

use crate::{
    harness::{
        Program, Server, TestDir, http, optional_clients,
        program::interpreter,
        root,
        server::binary,
        skip,
        users::{ADMIN, PASSWORD, operate},
    },
    need_python,
};

const LIMIT: Duration = Duration::from_secs(300);

/// Returns the command that runs `script`. Without Node.js or Chromium, marks the test as skipped and returns `None`.
fn browser(script: &str) -> Option<Command> {
    let modules = optional_clients("node", "--version", "HOLDFAST_NODE", "target/node/node_modules")?;
    let path = env::var_os("PATH").unwrap_or_default();
    let names = ["chromium", "chromium-browser", "google-chrome"];
    let mut programs = env::split_paths(&path).flat_map(|folder| names.map(|name| folder.join(name)));
    let Some(chromium) = programs.find(|program| program.is_file()) else {
        skip("`chromium` is not on the PATH");
        return None;
    };
    let mut command = Command::new("node");
    command.env("NODE_PATH", modules).env("CHROMIUM", chromium);
    command.arg(root().join("tests/integration/node/console").join(script));
    Some(command)
}

#[test]
#[ignore = "cargo xtask test --more"]
fn the_pages_show_all_data_safely_and_report_a_dead_node() {
    need_python!();
    let Some(mut command) = browser("one_node.js") else { return };
    let mut server = Server::start("console-pages");
    Program::run(&server, "http_api/console_sample.py", &[]);
    let backups = server.scratch().join("backups");
    operate(&server, &["backup", "start", backups.to_str().unwrap(), "--plaintext"]);
    command.arg(format!("http://{}/", server.http())).arg(interpreter().unwrap().parent().unwrap());
    let mut program = Program::start_command("console-pages-browser", command);
    program.expect("kill", LIMIT);
    server.kill();
    program.expect("restart", LIMIT);
    server.restart();
    program.finish();
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_user_logs_in_and_sees_only_what_it_may_read() {
    let Some(mut command) = browser("logins.js") else { return };
    let server = Server::start_with_users("console-logins");
    command.arg(format!("http://{}/", server.http())).args([ADMIN, PASSWORD]);
    let mut program = Program::start_command("console-logins-browser", command);
    program.expect("drop", LIMIT);
    operate(&server, &["user", "drop", "ann"]);
    program.finish();
}

#[test]
#[ignore = "cargo xtask test --more"]
fn the_demo_shows_what_answers_while_a_node_is_isolated_paused_or_killed() {
    let Some(mut command) = browser("demo.js") else { return };
    let [.., high, low] = std::process::id().to_be_bytes();
    let test_dir = TestDir::new("console-demo-data");
    let mut demo = Command::new(binary());
    demo.args(["demo", "--from", &format!("127.73.{high}.{}", low.clamp(1, 250))])
        .env("TMPDIR", test_dir.path());
    let mut demo = Program::start_command("console-demo", demo);
    let address = demo.expect("console: http://", LIMIT).trim_end_matches('/').parse().unwrap();

    let order = ("x-holdfast-order", "1");
    let status = |path, headers: &[(&str, &str)]| http::request(address, "POST", path, headers).unwrap().0;
    for headers in [&[][..], &[order, ("origin", "http://example.com")], &[order, ("host", "example.com")]] {
        assert_eq!(status("/demo/1/kill", headers), 403, "{headers:?}");
    }
    for path in ["/demo/0/kill", "/demo/4/kill", "/demo/1/resume"] {
        assert_eq!(status(path, &[order]), 409, "{path}");
    }

    command.arg(format!("http://{address}/"));
    Program::start_command("console-demo-browser", command).finish();
    demo.tell("q");
    demo.finish();
}

#[test]
#[ignore = "cargo xtask test --long clients"]
fn a_page_of_another_origin_uploads_to_gcs_in_chunks() {
    let Some(mut command) = browser("resumable.js") else { return };
    let server = Server::start("gcs-page");
    command.arg(format!("http://{}", server.address("gcs")));
    Program::start_command("gcs-page-browser", command).finish();
}
