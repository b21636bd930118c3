//! Generates random programs of eight ZooKeeper clients. A program depends only on its seed.
//!
//! In most blocks, one client sends up to twelve requests to a tree that all clients share. In this tree, the requests,
//! watches and access control lists of different clients affect each other. In the other blocks, all clients send
//! requests at the same time, each in its own subtree. The responses then do not depend on the order in which the
//! server processes them (see [`zookeeper::script`]). Between blocks, sessions end, or move to new connections with
//! their watches.
//!
//! One program in six uses quotas and has only one request in flight at a time. ZooKeeper's quota checks count only
//! changes that are already applied. With several requests in flight, the result of a check would therefore depend on
//! timing.
//!
//! Paths are built from a few names, so that requests often refer to existing znodes. One request in forty has an
//! invalid path, mode, access control list, or encoding.

use bench::load::Random;
use zookeeper::script::{ClientCommands, ScriptBlock};

/// Number of clients in a program.
pub(crate) const CLIENTS: usize = 8;
/// Client that creates the top-level znodes before a program and deletes all znodes after it. This client authenticates
/// as the superuser, so access control lists do not restrict it.
pub(crate) const ADMIN: &str = "admin";

const NAMES: [&str; 5] = ["a", "b", "c", "a-b", "n-"];
/// Names that ZooKeeper gives to sequential znodes created with a name of `NAMES`.
const SEQUENTIAL_NAMES: [&str; 4] = ["a0000000001", "n-0000000000", "n-0000000003", "a-b0000000002"];
const SYSTEM: [&str; 5] = ["/", "/", "/zookeeper", "/zookeeper/quota", "/zookeeper/config"];
const INVALID: [&str; 12] = [
    "''",
    "a",
    "//",
    "/a/",
    "/a//b",
    "/a/./b",
    "/a/../b",
    "/a/..",
    "/.",
    "/a\u{1}b",
    "/a\u{e000}",
    "/\u{fff0}",
];
const DATA: [&str; 5] = ["", " data=", " data=x", " data=yyyyyyyy", " data=zzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzz"];
/// Access control lists. The password of the user `pat` is `pass`.
const LISTS: [&str; 20] = [
    "31",
    "31",
    "1",
    "3",
    "5",
    "15",
    "23",
    "none",
    "31/auth/",
    "15/auth/,1/world/anyone",
    "31/digest/pat:WHGn0d6WM4lGFEKDvqymXAwzUzA=",
    "31/digest/pat:WHGn0d6WM4lGFEKDvqymXAwzUzA=,1/world/anyone",
    "24/world/anyone,7/digest/pat:WHGn0d6WM4lGFEKDvqymXAwzUzA=",
    "31/ip/127.0.0.1",
    "5/ip/127.0.0.0/8,16/world/anyone",
    "31/ip/10.0.0.1",
    "31/ip/300.1.1.1",
    "31/sasl/x",
    "31/world/x",
    "31/digest/u:h,31/world/anyone,31/world/anyone",
];
const CREDENTIALS: [&str; 5] =
    ["digest pat:pass", "digest pat:pass", "digest bob:x", "digest pat:wrong", "ip x"];
const MODES: [&str; 10] = [
    "",
    "",
    "",
    "",
    " mode=ephemeral",
    " mode=ephemeral",
    " mode=sequential",
    " mode=ephemeral-sequential",
    " mode=container",
    " ttl=1000000",
];
const STRANGE_MODES: [&str; 8] = [
    " mode=7",
    " mode=-1",
    " mode=100",
    " mode=5",
    " ttl=0",
    " ttl=-1",
    " ttl=99999999999999",
    " ttl=1000000 mode=sequential",
];
/// Requests after which the server may close the connection, each with the command that follows. The command `ends`
/// expects the server to close the connection. In this case no further request is sent, because it depends on
/// ZooKeeper's timing whether the request would still be answered.
const RISKY: [[&str; 2]; 8] = [
    ["auth none x", "ends"],
    ["13", "ends"],
    ["999", "ends"],
    ["20", "ping"],
    ["auth digest", "ping"],
    ["auth super x", "ping"],
    ["sasl", "ping"],
    ["reconfig", "ping"],
];

/// Znodes with quotas, in programs that use quotas.
const LIMITED: [&str; 3] = ["/a", "/b", "/a/b"];
const LIMITS: [&str; 6] = [
    "count=3,bytes=20",
    "count=-1,bytes=-1=;byteHardLimit=40;countHardLimit=6",
    "count=2,bytes=10=;byteHardLimit=24;countHardLimit=-1",
    "count=2,bytes=10=;byteHardLimit=-1;countHardLimit=4",
    "countHardLimit=2",
    "byteHardLimit=0",
];

struct ProgramBuilder {
    random: Random,
    /// Prefix of all paths in the shared tree.
    top: &'static str,
    blocks: Vec<ScriptBlock>,
    operations: usize,
    clients: [Client; CLIENTS],
    /// True if there are blocks in which all clients send requests at the same time.
    together: bool,
    quotas: bool,
}

/// State that a client expects its session to have.
#[derive(Clone, Default)]
struct Client {
    /// Watches that the client has set: type and path, as in the command `setwatches2`.
    watches: Vec<(&'static str, String)>,
}

/// Generates the program for `seed`, with about `operations` requests.
pub(crate) fn program(seed: u64, operations: usize) -> Vec<ScriptBlock> {
    let mut random = Random::new(seed);
    let top = if random.bits().is_multiple_of(2) { "" } else { "/t" };
    let quotas = random.bits().is_multiple_of(6);
    let together = !quotas && !random.bits().is_multiple_of(4);
    let top = if quotas { "" } else { top };
    let (blocks, clients) = (Vec::new(), Default::default());
    let mut program_builder =
        ProgramBuilder { random, top, blocks, operations: 0, clients, together, quotas };
    program_builder.begin();
    while program_builder.operations < operations {
        program_builder.step();
    }
    program_builder.end();
    program_builder.blocks
}

/// Removes what cannot be compared if each side consists of several servers:
///
/// - Requests with invalid bytes, and deleteContainer (20). A ZooKeeper follower forwards writes without decoding them.
///   The leader drops an invalid write silently, and all clients of the follower then wait until their sessions expire.
/// - `/zookeeper/config`, where ZooKeeper lists its servers and Holdfast has no data.
pub(crate) fn for_several(mut program: Vec<ScriptBlock>) -> Vec<ScriptBlock> {
    for part in program.iter_mut().flatten() {
        let makes_sense = |command: &String| !command.starts_with("garbled ") && command != "20";
        part.commands.retain(|command| makes_sense(command) && !command.contains("/zookeeper/config"));
    }
    program
}

/// Returns the number of commands in a program.
pub(crate) fn count(program: &[ScriptBlock]) -> usize {
    program.iter().flatten().map(|part| part.commands.len()).sum()
}

/// Returns a block in which only one client sends commands.
pub(crate) fn alone(client: &str, commands: &[impl ToString]) -> ScriptBlock {
    vec![ClientCommands {
        who: client.to_owned(),
        commands: commands.iter().map(ToString::to_string).collect(),
    }]
}

impl ProgramBuilder {
    fn below(&mut self, bound: usize) -> usize {
        self.random.below(bound)
    }

    fn choose<T: Copy>(&mut self, of: &[T]) -> T {
        self.random.choose(of)
    }

    fn rarely(&mut self, times: usize) -> bool {
        self.random.rarely(times)
    }

    fn push(&mut self, block: ScriptBlock) {
        self.operations += count(std::slice::from_ref(&block));
        self.blocks.push(block);
    }

    fn begin(&mut self) {
        self.push(alone(ADMIN, &["connects 40000"]));
        self.push(alone(ADMIN, &["auth digest super:secret"]));
        let mut roots = vec![];
        if !self.top.is_empty() {
            roots.push(format!("create {}", self.top));
        }
        if self.together {
            roots.extend((0..CLIENTS).map(|client| format!("create /p{client}")));
        }
        if self.quotas {
            for path in LIMITED {
                let quota = format!("/zookeeper/quota{path}");
                let limits = self.choose(&LIMITS);
                roots.push(format!("create {quota}"));
                roots.push(format!("create {quota}/zookeeper_limits data={limits}"));
                roots.push(format!("create {quota}/zookeeper_stats"));
            }
        }
        if !roots.is_empty() {
            self.push(alone(ADMIN, &roots));
        }
        for client in 0..CLIENTS {
            self.push(alone(&name(client), &["connects 30000"]));
        }
    }

    /// Ends every session, including those that have lost their connection.
    fn end(&mut self) {
        for client in 0..CLIENTS {
            self.push(alone(&name(client), &["ping"]));
        }
        for client in 0..CLIENTS {
            self.push(alone(&name(client), &[format!("connects 30000 as {}", name(client))]));
            self.push(alone(&name(client), &["close"]));
        }
    }

    fn step(&mut self) {
        let client = self.below(CLIENTS);
        match self.below(100) {
            0..60 => self.shared(client),
            60..85 if self.together => self.at_once(),
            60..90 => self.shared(client),
            90..93 => self.moves(client),
            93..95 => self.closes(client),
            95..97 => {
                let credentials = self.choose(&CREDENTIALS);
                self.push(alone(&name(client), &[format!("auth {credentials}")]));
            }
            97 => {
                let risky = self.choose(&RISKY);
                self.push(alone(&name(client), &risky));
                self.reconnect(client, false);
            }
            _ => {
                let commands = ["whoami".to_owned(), "ephemerals /".to_owned(), "ping".to_owned()];
                self.push(alone(&name(client), &commands));
            }
        }
    }

    /// One client sends requests to the shared tree.
    fn shared(&mut self, client: usize) {
        let length = if self.quotas { 1 } else { 1 + self.below(12) };
        let commands = self.requests(length, client, None);
        self.push(alone(&name(client), &commands));
    }

    /// All clients send requests at the same time, each in its own subtree.
    fn at_once(&mut self) {
        let mut block = ScriptBlock::new();
        for client in 0..CLIENTS {
            if self.rarely(5) {
                continue;
            }
            let length = 1 + self.below(16);
            let own = format!("/p{client}");
            let commands = self.requests(length, client, Some(&own));
            block.push(ClientCommands { who: name(client), commands });
        }
        if block.len() > 1 {
            self.push(block);
        }
    }

    /// Moves a session to a new connection, with or without its watches.
    fn moves(&mut self, client: usize) {
        let client_name = name(client);
        if self.rarely(4) {
            // Two clients use the same session. The session belongs to the newer connection, and the server closes the
            // older one.
            let other = format!("x{client}");
            for (newer, older) in [(&other, &client_name), (&client_name, &other)] {
                self.push(alone(newer, &[format!("connects 30000 as {older}")]));
                self.push(alone(older, &["ends"]));
                self.push(alone(newer, &["create2 /a mode=ephemeral-sequential", "ephemerals /", "whoami"]));
            }
        }
        if self.rarely(6) {
            // Another client tries to take over the session. If its password is wrong, ZooKeeper closes the connection
            // of the session's owner, but Holdfast does not. The owner therefore reconnects at once.
            let invalid_credentials = self.choose(&["wrong-password", "from-the-future"]);
            self.push(alone("y", &[format!("connects 30000 as {client_name} {invalid_credentials}")]));
        } else if self.rarely(2) {
            self.push(alone(&client_name, &["vanishes"]));
            for _ in 0..self.below(3) {
                let other = self.below(CLIENTS);
                if other != client {
                    self.shared(other);
                }
            }
        }
        let sets = !self.rarely(4);
        self.reconnect(client, sets);
    }

    fn reconnect(&mut self, client: usize, sets_watches: bool) {
        let client_name = name(client);
        let timeout_ms = self.choose(&[30_000, 35_000, 100_000]);
        self.push(alone(&client_name, &[format!("connects {timeout_ms} as {client_name}")]));
        let watches = std::mem::take(&mut self.clients[client].watches);
        if sets_watches && !watches.is_empty() {
            let older = self.rarely(3);
            let list = |kind: &str| {
                let paths: Vec<&str> =
                    watches.iter().filter(|(of, _)| *of == kind).map(|(_, path)| path.as_str()).collect();
                if paths.is_empty() { String::new() } else { format!(" {kind}={}", paths.join(",")) }
            };
            let seen = if self.rarely(8) { "0" } else { "seen" };
            let mut command = if older { "setwatches" } else { "setwatches2" }.to_owned();
            command.push_str(&format!(" zxid={seen}"));
            let kinds = ["data", "exist", "children", "persistent", "recursive"];
            kinds.iter().for_each(|kind| command.push_str(&list(kind)));
            self.push(alone(&client_name, &[command]));
            self.clients[client].watches = watches;
        }
    }

    fn closes(&mut self, client: usize) {
        let client_name = name(client);
        self.push(alone(&client_name, &["close"]));
        self.clients[client] = Client::default();
        if self.rarely(3) {
            // The session has ended, so a new connection cannot resume it.
            self.push(alone(&client_name, &[format!("connects 30000 as {client_name}")]));
        }
        self.push(alone(&client_name, &["connects 30000"]));
    }

    /// Returns a path in the shared tree, or below `own`.
    fn path(&mut self, own: Option<&str>) -> String {
        let (mut path, mut depth) = match own {
            // The path is always below `own`, because creating or deleting `own` itself would change its parent, which
            // all clients share.
            Some(own) => (own.to_owned(), 1 + self.below(2)),
            None => match self.below(40) {
                0 => return self.choose(&INVALID).to_owned(),
                1 | 2 => return self.choose(&SYSTEM).to_owned(),
                _ => (self.top.to_owned(), 1 + self.choose(&[0, 0, 0, 1, 1, 2])),
            },
        };
        while depth > 0 {
            let made = self.rarely(12);
            let name = if made { self.choose(&SEQUENTIAL_NAMES) } else { self.choose(&NAMES) };
            path.push('/');
            path.push_str(name);
            depth -= 1;
        }
        path
    }

    /// Returns the path for a read request. Unlike the result of `path`, it may be `own` itself.
    fn seen(&mut self, own: Option<&str>) -> String {
        match own {
            Some(own) if self.rarely(4) => own.to_owned(),
            _ => self.path(own),
        }
    }

    fn version(&mut self) -> &'static str {
        self.choose(&["", "", "", "", " version=0", " version=1", " version=2", " version=7", " version=-2"])
    }

    fn list(&mut self, times: usize) -> String {
        if self.rarely(times) { format!(" acl={}", self.choose(&LISTS)) } else { String::new() }
    }

    fn create(&mut self, own: Option<&str>) -> String {
        let verb = self.choose(&["create", "create", "create2"]);
        let mut path = self.path(own);
        while path.starts_with("/zookeeper") {
            // Znodes for quotas are created only in `begin` and `quota`.
            path = self.path(own);
        }
        let strange = self.rarely(40);
        let mode = if strange { self.choose(&STRANGE_MODES) } else { self.choose(&MODES) };
        format!("{verb} {path}{}{}{mode}", self.choose(&DATA), self.list(6))
    }

    fn write(&mut self, own: Option<&str>) -> String {
        match self.below(10) {
            0..5 => self.create(own),
            5..7 => format!("delete {}{}", self.path(own), self.version()),
            _ => format!("set {}{}{}", self.path(own), self.choose(&DATA), self.version()),
        }
    }

    /// Returns a request for the znodes that describe quotas.
    fn quota(&mut self) -> String {
        let quota = format!("/zookeeper/quota{}", self.choose(&LIMITED));
        match self.below(12) {
            0 => format!("delete {quota}/zookeeper_limits"),
            1 => format!("delete {quota}/zookeeper_stats"),
            2 => format!("set {quota}/zookeeper_stats data=count=1,bytes=3"),
            3..6 => {
                let verb = self.choose(&["set", "create"]);
                format!("{verb} {quota}/zookeeper_limits data={}", self.choose(&LIMITS))
            }
            6 => format!("create {quota}/zookeeper_stats"),
            _ => format!("get {quota}/zookeeper_stats"),
        }
    }

    fn multi(&mut self, own: Option<&str>) -> String {
        // With quotas, a multi has only one part, because ZooKeeper checks every part against the usage before the
        // multi.
        let length = if self.quotas { 1 } else { 1 + self.below(5) };
        let parts: Vec<String> = (0..length)
            .map(|_| match self.below(5) {
                0 => format!("check {}{}", self.path(own), self.choose(&["", " version=0", " version=1"])),
                _ => self.write(own),
            })
            .collect();
        format!("multi {}", parts.join("; "))
    }

    fn multi_read(&mut self, own: Option<&str>) -> String {
        let length = 1 + self.below(4);
        let parts: Vec<String> = (0..length)
            .map(|_| format!("{} {}", self.choose(&["get", "children"]), self.seen(own)))
            .collect();
        format!("multiread {}", parts.join("; "))
    }

    /// Returns a read request that may set a watch, and remembers the watch.
    fn look(&mut self, client: usize, own: Option<&str>) -> String {
        let verb = self.choose(&["exists", "get", "get", "children", "children2"]);
        let path = self.seen(own);
        if !self.rarely(3) {
            return format!("{verb} {path}");
        }
        let kind = match verb {
            "exists" => "exist",
            "get" => "data",
            _ => "children",
        };
        self.remember(client, kind, &path);
        format!("{verb} {path} watch")
    }

    fn add_watch(&mut self, client: usize, own: Option<&str>) -> String {
        let kind = self.choose(&["persistent", "recursive"]);
        let mut path = self.path(own);
        if self.together && path == "/" {
            // A watch on `/` would show in which order the server processes concurrent requests.
            path = format!("{}/a", self.top);
        }
        self.remember(client, kind, &path);
        format!("addwatch {path} mode={kind}")
    }

    fn remember(&mut self, client: usize, kind: &'static str, path: &str) {
        let watches = &mut self.clients[client].watches;
        // An invalid path would make the whole list of watches invalid.
        if !INVALID.contains(&path) && watches.len() < 12 {
            watches.push((kind, path.to_owned()));
        }
    }

    /// Returns at most `length` requests that are in flight together. A setACL request is always the last of them.
    /// Until ZooKeeper has applied the new access control list, it checks further requests against either the old or
    /// the new list, depending on the timing of its threads.
    fn requests(&mut self, length: usize, client: usize, own: Option<&str>) -> Vec<String> {
        let mut commands: Vec<String> = Vec::with_capacity(length);
        while commands.len() < length && !commands.last().is_some_and(|last| last.starts_with("setacl")) {
            commands.push(self.request(client, own));
        }
        commands
    }

    fn request(&mut self, client: usize, own: Option<&str>) -> String {
        if self.quotas && self.rarely(4) {
            return self.quota();
        }
        match self.below(100) {
            0..38 => self.write(own),
            38..48 => self.multi(own),
            48..70 => self.look(client, own),
            70..74 => self.add_watch(client, own),
            74..78 => {
                let verb = self.choose(&["checkwatches", "removewatches"]);
                let kind = self.choose(&["children", "data", "any", "persistent", "recursive", "9"]);
                format!("{verb} {} type={kind}", self.path(own))
            }
            78..82 => format!("setacl {}{}{}", self.path(own), self.list(1), self.version()),
            82..86 => format!("getacl {}", self.seen(own)),
            86..90 => self.multi_read(own),
            90..92 => format!("count {}", self.seen(own)),
            92..94 => format!("ephemerals {}", self.seen(own)),
            94 => format!("sync {}", self.path(own)),
            95 => "ping".to_owned(),
            96 => "whoami".to_owned(),
            97 if own.is_none() => {
                format!("garbled {}", self.choose(&[1, 2, 3, 4, 5, 6, 7, 8, 12, 15, 22, 104, 106]))
            }
            _ => format!("get {}", self.path(own)),
        }
    }
}

fn name(client: usize) -> String {
    format!("c{client}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_depends_only_on_its_seed() {
        assert_eq!(program(7, 500), program(7, 500));
        assert_ne!(program(7, 500), program(8, 500));
    }

    #[test]
    fn concurrent_clients_stay_in_their_own_subtrees() {
        for seed in 0..20 {
            for block in program(seed, 1000).iter().filter(|block| block.len() > 1) {
                for part in block {
                    let own = part.who.replace('c', "/p");
                    for path in part.commands.iter().flat_map(|command| command.split([' ', ';'])) {
                        assert!(!path.starts_with('/') || path.starts_with(&own), "{part:?}");
                    }
                }
            }
        }
    }

    #[test]
    fn programs_contain_every_kind_of_request() {
        let text = format!("{:?}", (0..20).map(|seed| program(seed, 1000)).collect::<Vec<_>>());
        let words = "create create2 delete set get exists children children2 multi multiread check setacl getacl \
                     addwatch checkwatches removewatches setwatches setwatches2 count ephemerals sync ping whoami \
                     garbled auth sasl reconfig close vanishes connects";
        for word in words.split_whitespace() {
            assert!(text.contains(&format!("{word} ")) || text.contains(&format!("\"{word}\"")), "{word}");
        }
    }
}
