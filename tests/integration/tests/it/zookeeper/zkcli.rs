//! Runs a script in ZooKeeper's own shell. The shell must print the same with Holdfast as with ZooKeeper 3.9.5.
//!
//! `zkcli.peer` contains the commands, which begin with `> `, and the output of each command. The events of watches are
//! at the end, in their order, because the shell prints them from another thread. To record this file again, start
//! ZooKeeper on an empty folder with `zookeeper.extendedTypesEnabled`, and run:
//!
//! ```text
//! HOLDFAST_ZKCLI_TOLD_BY=127.0.0.1:2181 cargo xtask test it zookeeper::zkcli
//! ```

use std::{
    fs::{self, File},
    path::Path,
    process::Stdio,
    time::Duration,
};

use crate::harness::{Process, Server, TestDir, java};

const RECORDED: &str = include_str!("zkcli.peer");

/// Time limit for the shell, whose script takes about a second.
const LIMIT: Duration = Duration::from_secs(120);

/// Start of the line that ends the output of a command. After each command, the script asks for a znode that nobody
/// creates, and the shell prints this error.
const MARK: &str = "Node does not exist: /end-of-";

#[test]
#[ignore = "cargo xtask test --more"]
fn zookeepers_shell_prints_the_same_as_with_zookeeper() {
    let Some(jars) = java::jars() else { return };
    if let Some(peer) = std::env::var_os("HOLDFAST_ZKCLI_TOLD_BY") {
        let recorded = transcript(&jars, peer.to_str().unwrap());
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/it/zookeeper/zkcli.peer");
        fs::write(path, recorded).unwrap();
        return;
    }
    let server = Server::start("zkcli");
    let output = transcript(&jars, &server.zookeeper().to_string());
    for (number, (actual, expected)) in output.lines().zip(RECORDED.lines()).enumerate() {
        assert_eq!(actual, expected, "line {}; left: this server; right: ZooKeeper", number + 1);
    }
    assert_eq!(output.lines().count(), RECORDED.lines().count());
}

/// Runs the commands on `server`, and returns each command followed by the shell's output.
fn transcript(jars: &Path, server: &str) -> String {
    let commands: Vec<&str> = RECORDED.lines().filter_map(|line| line.strip_prefix("> ")).collect();
    let output = run(jars, server, &commands);
    let (mut out, mut events) = (String::new(), String::from("events\n"));
    let mut line = |text: &str| {
        out.push_str(text);
        out.push('\n');
    };
    let mut rest = commands.iter().enumerate();
    let mut next = |line: &mut dyn FnMut(&str)| {
        if let Some((_, command)) = rest.next() {
            line(&format!("> {command}"));
        }
    };
    next(&mut line);
    for text in output.lines().filter(|line| !is_general_message(line)) {
        if text.starts_with(MARK) {
            next(&mut line);
        } else if text.starts_with("WatchedEvent") {
            events.push_str(text);
            events.push('\n');
        } else {
            line(&without_variable_parts(text, server));
        }
    }
    assert!(rest.next().is_none(), "the shell ended before its script:\n{out}");
    out + &events
}

/// Runs the shell and returns its output and errors in the order in which it printed them.
fn run(jars: &Path, server: &str, commands: &[&str]) -> String {
    let test_dir = TestDir::new("zkcli");
    let (input, output) = (test_dir.path().join("input"), test_dir.path().join("output"));
    let script = commands.iter().enumerate().map(|(n, command)| format!("{command}\nls /end-of-{n}\n"));
    fs::write(&input, script.collect::<String>().replace("ADDRESS", server)).unwrap();
    let file = File::create(&output).unwrap();
    let mut command = java::java(jars);
    command.args(["org.apache.zookeeper.ZooKeeperMain", "-server", server]).current_dir(test_dir.path());
    command.stdin(Stdio::from(File::open(&input).unwrap()));
    command.stdout(file.try_clone().unwrap()).stderr(file);
    let ended = Process::start(command).ends_within(LIMIT);
    let text = fs::read_to_string(&output).unwrap();
    assert!(ended.is_some(), "the shell did not finish its script within {LIMIT:?}: {text}");
    text
}

/// Returns whether a line is a general message of the shell, or one of the two lines above each event.
fn is_general_message(line: &str) -> bool {
    const PREFIXES: [&str; 5] = ["SLF4J", "Connecting to", "Welcome to", "JLine", "WATCHER::"];
    line.is_empty() || PREFIXES.iter().any(|start| line.starts_with(start))
}

/// Replaces the values in a line that are different in each run.
fn without_variable_parts(line: &str, server: &str) -> String {
    for field in ["ctime = ", "mtime = "] {
        if line.starts_with(field) {
            return format!("{field}TIME");
        }
    }
    if line.starts_with("ephemeralOwner = 0x") && line != "ephemeralOwner = 0x0" {
        return "ephemeralOwner = SESSION".to_owned();
    }
    line.replace(server, "ADDRESS")
}
