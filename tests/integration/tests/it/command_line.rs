//! Tests what all commands share: `--json`, completions and man pages.

use std::{path::Path, process::Command};

use serde_json::Value;

use crate::harness::{Server, TestDir, backups::check_exit, server::binary};

/// Runs a command in `folder`, and checks that its output is one object with `field`.
fn check_json(folder: &Path, line: &str, code: i32, field: &str) -> Value {
    let output =
        Command::new(binary()).args(line.split(' ')).arg("--json").current_dir(folder).output().unwrap();
    check_exit(&output, code, "");
    let object: Value = serde_json::from_slice(&output.stdout).expect(line);
    assert_eq!(object["exit_code"].as_i64().unwrap_or(0), i64::from(code), "{line}: {object}");
    object.pointer(field).unwrap_or_else(|| panic!("{line}: {object}")).clone()
}

#[test]
#[ignore = "cargo xtask test --more"]
fn results_and_errors_are_one_json_object() {
    let mut server = Server::start("json");
    let folder = server.scratch().to_owned();
    std::os::unix::fs::symlink(server.data(), folder.join("holdfast-data")).unwrap();
    assert_eq!(check_json(&folder, "status --wait 60", 0, "/healthy"), true);
    for (line, code, field) in [
        ("nodes", 0, "/nodes/0/id"),
        ("logging", 0, "/level"),
        ("token", 0, "/token"),
        ("encryption new-key", 0, "/key"),
        ("user add ann", 0, "/password"),
        ("user access-key ann", 0, "/access_key"),
        ("grant ann describe cluster", 0, ""),
        ("user show ann", 0, "/permissions/0"),
        ("check tables", 0, "/tables"),
        ("snapshot save first", 0, "/bytes"),
        ("backup start target --plaintext --every 1h", 0, "/point"),
        ("backup verify target", 0, "/faults"),
        ("backup verify target --from 50", 0, "/faults"),
        ("restore target --data-dir restored", 0, "/point"),
        ("move-leaders", 0, "/messages/0"),
        ("user add ann", 65, "/error"),
        ("start", 75, "/error"),
        ("nodes --unknown", 2, "/error"),
    ] {
        check_json(&folder, line, code, field);
    }
    server.stop("TERM");
    assert_eq!(check_json(&folder, "verify", 0, "/faults"), 0);
    check_json(&folder, "repair quorum-loss", 0, "/groups/0/term");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn bash_completes_commands_and_each_command_has_a_man_page() {
    let script = r#"source <("$0" completions bash); COMP_WORDS=(holdfast backup ver); COMP_CWORD=2
        _holdfast holdfast ver backup; echo "[${COMPREPLY[*]}]""#;
    check_exit(&Command::new("bash").args(["-c", script]).arg(binary()).output().unwrap(), 0, "[verify]");
    check_exit(&Command::new(binary()).arg("man").output().unwrap(), 0, ".TH holdfast 1");
    let folder = TestDir::new("man");
    check_json(folder.path(), "man .", 0, "/messages/0");
    assert!(
        std::fs::read_to_string(folder.path().join("holdfast-backup-start.1")).unwrap().contains("plaintext")
    );
}
