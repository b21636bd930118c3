//! Writes and reads items through each protocol with a real client: see `python/probes` and `python/several_protocols/run_probes.py`.

use std::time::Duration;

use serde_json::{Value, json};

use super::{Program, Server, cluster::LIMIT, source, users::PASSWORD};

/// Time limit for a step of the probes. The program has shorter limits, whose failures name the protocol.
const STEP_LIMIT: Duration = Duration::from_secs(600);
/// Size of an item that is only written to show that writing works, in bytes.
pub(crate) const SMALL: usize = 100;

/// Returns the names of the protocols in `CLIENT_PROTOCOLS`. Each of them must have a probe.
pub(crate) fn client_protocols() -> Vec<String> {
    let list = source("server/src/protocols.rs", "pub static CLIENT_PROTOCOLS", ";");
    // `hdfs::WEB_PROTOCOL` has the name `webhdfs`.
    let name = |item: &str| {
        let (package, rest) = item.split_once("::")?;
        Some(rest.to_lowercase().split_once("protocol")?.0.trim_end_matches('_').to_owned() + package)
    };
    let items = list.split_once("&[\n").expect("the list has several lines").1.split('&').skip(1);
    items.map(|item| name(item).unwrap_or_else(|| panic!("{item} names no protocol"))).collect()
}

/// Returns the protocols for the tests of the promises: all of them, unless `cargo xtask promises` has selected one.
pub(crate) fn selected_protocols() -> Vec<String> {
    std::env::var("HOLDFAST_PROBE").map_or_else(|_| client_protocols(), |protocol| vec![protocol])
}

/// Returns the probes of these protocols, with those of the further kinds of data that they store.
pub(crate) fn with_features(protocols: &[impl AsRef<str>]) -> Vec<&str> {
    let mut probes = Vec::from_iter(protocols.iter().map(AsRef::as_ref));
    for (protocol, feature) in [("postgresql", "outbox"), ("postgresql", "large_objects"), ("s3", "events")] {
        probes.extend(probes.contains(&protocol).then_some(feature));
    }
    probes
}

/// Returns the size of the data that each probe writes at first.
pub(crate) fn megabytes() -> u64 {
    std::env::var("HOLDFAST_PROBE_MEGABYTES").map_or(1, |number| number.parse().unwrap())
}

/// Running probes. Each method returns when all of them have done the step.
pub(crate) struct Probes {
    program: Program,
    user: Option<&'static str>,
}

impl Probes {
    /// Starts the selected probes, and writes their first data.
    pub(crate) fn fill(nodes: &[Server]) -> Probes {
        let mut probes = Probes::start(&with_features(&selected_protocols()), nodes, None);
        probes.write_megabytes(megabytes());
        probes
    }

    /// Starts the probes of some protocols, and connects them.
    pub(crate) fn start(
        protocols: &[impl AsRef<str>],
        nodes: &[Server],
        user: Option<&'static str>,
    ) -> Probes {
        let protocols: Vec<&str> = protocols.iter().map(AsRef::as_ref).collect();
        let program = Program::start_with(
            &nodes[0],
            "several_protocols/run_probes.py",
            &protocols,
            &[("HOLDFAST_PROGRAM_LIMIT_S", "3600")],
        );
        let mut probes = Probes { program, user };
        probes.connect(nodes);
        probes
    }

    /// Replaces the clients by new ones that know these nodes, and prefer the first.
    pub(crate) fn connect<'a>(&mut self, nodes: impl IntoIterator<Item = &'a Server>) {
        let nodes: Vec<_> = nodes.into_iter().map(Server::listeners).collect();
        self.run(json!(["connect", nodes, self.user.map(|user| [user, PASSWORD])]));
    }

    pub(crate) fn write_megabytes(&mut self, megabytes: u64) {
        self.run(json!(["fill", megabytes]));
    }

    /// Writes ten items of this size each second, until [`Probes::stop_writing`].
    pub(crate) fn start_writing(&mut self, item_bytes: usize) {
        self.run(json!(["start", item_bytes]));
        self.advance(LIMIT);
    }

    /// Writes three items each second. At their usual rate, the probes take the CPU time that long tests need.
    pub(crate) fn start_writing_slowly(&mut self, item_bytes: usize) {
        self.run(json!(["start", item_bytes, 0.3]));
        self.advance(LIMIT);
    }

    pub(crate) fn stop_writing(&mut self) {
        self.run(json!(["stop"]));
    }

    /// Checks that further writes are acknowledged within `limit`.
    pub(crate) fn advance(&mut self, limit: Duration) {
        self.run(json!(["advance", limit.as_secs_f64()]));
    }

    /// Checks through each node that all acknowledged items are there, unchanged.
    pub(crate) fn check(&mut self) {
        self.run(json!(["check"]));
    }

    /// Runs any method of `ProbeRunner`. `call` is an array with its name and its arguments.
    pub(crate) fn run(&mut self, call: Value) {
        self.program.tell(&call.to_string());
        self.program.expect("done", STEP_LIMIT);
    }
}
