//! Runs the transcripts in `tests/golden/`, which contain the commands of clients and all messages that they receive.
//!
//! - `name> command` is a command of the client `name`. The name `server` stands for the test server itself, which can
//!   for example advance its clock.
//! - `name< message` is a message that the client has received. The messages that a command causes are listed after the
//!   command.
//! - Lines that begin with `#` are comments.
//!
//! If the server's responses have changed on purpose, run the tests with `GOLDEN=write` and check the differences.
#![allow(clippy::unwrap_used, clippy::disallowed_methods)]

use std::{collections::BTreeMap, fmt::Write, fs, path::Path, time::Duration};

use runtime::testing::check_golden;
use runtime::testing::check_recorded;

use super::{MemoryState, TestServer, client::*};
use crate::{Settings, serve::expire, znode_expiry::expire_some};

/// Memory for znodes in the test server.
#[derive(Clone, Copy, Debug)]
enum Memory {
    /// Enough for all znodes.
    Roomy,
    /// Enough for a few znodes. All other znodes are on a slow disk.
    Tiny,
}

struct Transcript {
    server: TestServer,
    clients: BTreeMap<String, Client>,
}

impl Transcript {
    fn new(memory: Memory) -> Transcript {
        let words = "ruok isro stat mntr conf cons dump dirs gtmk hash wchs wchc wchp srst crst";
        let four_letter_words = words.split(' ').map(str::to_owned).collect();
        // The user who may do everything is `super` with the password `secret`.
        let super_digest = Some("super:lK75jTNcA+U9vtVEw5vB51mj/w4=".to_owned());
        let (cache_bytes, state) = match memory {
            Memory::Roomy => (64 << 20, MemoryState::default()),
            Memory::Tiny => (2 << 10, MemoryState::default().cold()),
        };
        let settings =
            Settings { four_letter_words, super_digest, in_flight: 4, cache_bytes, ..Settings::default() };
        Transcript { server: TestServer::after(settings, state, &[]), clients: BTreeMap::new() }
    }

    fn step(&mut self, sender: &str, command: &str) -> String {
        let words: Vec<&str> = command.split_whitespace().collect();
        match sender {
            "server" => self.server_command(&words),
            _ => self.client(sender, &words),
        }
        let mut received = String::new();
        for (name, client) in &mut self.clients {
            for line in client.receive() {
                writeln!(received, "{name}< {line}").unwrap();
            }
        }
        received
    }

    fn server_command(&mut self, words: &[&str]) {
        match words {
            ["hold"] => self.server.machine.hold(),
            ["release"] => self.server.machine.release(),
            ["release", "one"] => self.server.machine.release_one(),
            ["refuse", "busy"] => self.server.machine.reject_proposals(Some(core_types::Error::busy("full"))),
            ["refuse", "uncertain"] => {
                self.server.machine.reject_proposals(Some(core_types::Error::uncertain("late")))
            }
            ["refuse", "nothing"] => self.server.machine.reject_proposals(None),
            ["reap"] => {
                // Twice, because a container may become empty when the container in it is deleted.
                for _ in 0..2 {
                    assert_eq!(expire_some(&self.server.service, ""), None, "one call examines all znodes");
                }
            }
            ["jump", ms] => {
                let clock = &self.server.clock;
                clock.set_wall_time(clock.system_micros() + 1_000 * ms.parse::<u64>().unwrap());
            }
            ["wait", ms] => {
                self.server.clock.advance(Duration::from_millis(ms.parse().unwrap()));
                expire(&self.server.service);
            }
            // This command changes a setting of the server, so it must come before the first client.
            ["enforces", "quotas"] => {
                assert!(self.clients.is_empty() && self.server.machine.log().is_empty());
                let settings =
                    Settings { enforce_quota: true, ..self.server.server_state().settings.clone() };
                self.server = TestServer::after(settings, self.server.machine.state(), &[]);
            }
            ["restart"] => {
                let (state, log) = (self.server.machine.state(), self.server.machine.log());
                let settings = self.server.server_state().settings.clone();
                let replayed = TestServer::after(settings.clone(), MemoryState::default(), &log);
                assert!(replayed.machine.state() == state, "replaying the log gives the same state");
                self.clients.clear();
                self.server = TestServer::after(settings, state, &[]);
            }
            _ => panic!("unknown server command {words:?}"),
        }
        for client in self.clients.values_mut().filter(|client| client.holds_back()) {
            client.feed();
        }
    }

    fn client(&mut self, name: &str, words: &[&str]) {
        if let ["connects", rest @ ..] = words {
            let mut credentials = match rest {
                [_, "as", other, ..] => self.clients[*other].script_client.session_credentials,
                _ => SessionCredentials::default(),
            };
            match rest.last() {
                Some(&"wrong-password") => credentials.password = [1; 16],
                Some(&"from-the-future") => credentials.last_zxid = 1000,
                _ => {}
            }
            let timeout_ms = rest.first().map_or(10_000, |timeout| timeout.parse().unwrap());
            let client = Client::connect(&self.server, timeout_ms, credentials);
            self.clients.insert(name.to_owned(), client);
            return;
        }
        if let ["types", text] = words {
            let mut client = Client::silent(&self.server);
            client.send(text.as_bytes());
            self.clients.insert(name.to_owned(), client);
            return;
        }
        if let ["sends", hex] = words {
            let bytes = core_types::from_hex(hex).unwrap();
            let server = &self.server;
            let client = self.clients.entry(name.to_owned()).or_insert_with(|| Client::silent(server));
            client.send_recorded(&bytes);
            return;
        }
        if words == ["vanishes"] {
            self.clients.remove(name);
            return;
        }
        let client = self.clients.get_mut(name).expect("a client that connected");
        let (code, record) = request(&words.join(" "));
        client.request(code, &record);
    }
}

fn run(script: &str, memory: Memory) -> String {
    let mut transcript = Transcript::new(memory);
    let mut output = String::new();
    for line in script.lines() {
        if let Some((name, command)) = line.split_once("> ") {
            writeln!(output, "{line}").unwrap();
            output.push_str(&transcript.step(name, command));
        } else if !line.contains("< ") {
            writeln!(output, "{line}").unwrap();
        }
    }
    output
}

/// Replaces the numbers of file descriptors, which depend on the process that runs the tests.
fn without_descriptors(text: &str) -> String {
    const NAME: &str = "_file_descriptor_count\\t";
    let mut parts = text.split(NAME);
    let mut out = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        out.push_str(NAME);
        out.push('N');
        out.push_str(part.trim_start_matches(|c: char| c.is_ascii_digit()));
    }
    out
}

/// Replaces times by 0, as in the recordings of ZooKeeper.
fn without_times(text: &str) -> String {
    let words = text.split(' ').map(|word| match word.split_once("time=") {
        Some((which @ ("c" | "m"), _)) => format!("{which}time=0"),
        _ => word.to_owned(),
    });
    words.collect::<Vec<_>>().join(" ")
}

#[test]
fn clients_receive_what_the_transcripts_say() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden");
    let mut count = 0;
    for file in fs::read_dir(folder).unwrap() {
        let path = file.unwrap().path();
        // Files with the extension `.peer` were recorded with ZooKeeper and are never overwritten.
        let is_recorded = path.extension().is_some_and(|extension| extension == "peer");
        if !is_recorded && path.extension().is_none_or(|extension| extension != "story") {
            continue;
        }
        count += 1;
        let script = fs::read_to_string(&path).unwrap();
        let replay = |memory| {
            let output = without_descriptors(&run(&script, memory));
            if is_recorded { without_times(&output) } else { output }
        };
        let check = if is_recorded { check_recorded } else { check_golden };
        check(&path, &replay(Memory::Roomy));
        check_recorded(&path, &replay(Memory::Tiny));
    }
    assert!(count >= 18, "found only {count} transcripts");
}
