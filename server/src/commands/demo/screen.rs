//! Shows the state of the demo. On a terminal it redraws the whole screen, otherwise it prints a line for each change.

use std::{collections::BTreeMap, io::Write, mem, net::SocketAddr, time::Duration};

use super::cql_client::Level;
use crate::{
    commands::common::output::table,
    report::{self, say},
};

/// Consistency levels at which rows are tested.
pub(super) const LEVELS: [Level; 3] = [Level::One, Level::Quorum, Level::All];
/// Maximum number of recent events on the screen.
const EVENTS_MAX: usize = 12;
/// Time after the last acknowledged write of a znode during which a node is shown as accepting writes.
const RECENT: Duration = Duration::from_millis(1500);
/// Time after which a change of the working consistency levels is reported. The levels do not change at exactly the
/// same time.
const STABLE: Duration = Duration::from_secs(1);
/// Number of missing rows from which on it is reported that a node has caught up. Fewer rows may only have been late.
const MISSING_MIN: u64 = 3;

/// Condition of a node, as the user has set it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NodeCondition {
    Runs,
    Killed,
    Paused,
    Isolated,
}

impl NodeCondition {
    pub(super) fn name(self) -> &'static str {
        match self {
            NodeCondition::Runs => "runs",
            NodeCondition::Killed => "killed",
            NodeCondition::Paused => "paused",
            NodeCondition::Isolated => "isolated",
        }
    }
}

/// A request whose outcome only the web page shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Probe {
    EtcdWrite,
    EtcdRead,
    EtcdLocalRead,
    SqlWrite,
    KafkaWrite,
    S3Write,
}

impl Probe {
    pub(super) const ALL: [Probe; 6] = [
        Probe::EtcdWrite,
        Probe::EtcdRead,
        Probe::EtcdLocalRead,
        Probe::SqlWrite,
        Probe::KafkaWrite,
        Probe::S3Write,
    ];

    pub(super) fn name(self) -> &'static str {
        match self {
            Probe::EtcdWrite => "etcd_write",
            Probe::EtcdRead => "etcd_read",
            Probe::EtcdLocalRead => "etcd_local_read",
            Probe::SqlWrite => "sql_write",
            Probe::KafkaWrite => "kafka_write",
            Probe::S3Write => "s3_write",
        }
    }
}

/// Result of the latest request of a [`Probe`].
#[derive(Clone, Copy, Debug)]
pub(super) enum Outcome {
    Answers(Duration),
    /// The node tells the client to look for the leader of the partition.
    NotLeader,
    Fails,
}

/// State of a node, as seen from outside.
#[derive(Clone, Debug)]
pub(super) struct ObservedNode {
    pub(super) number: u64,
    /// Set with `--regions`.
    pub(super) region: Option<&'static str>,
    /// Address of the node's ZooKeeper listener, which receives the test writes of a znode.
    pub(super) zookeeper: SocketAddr,
    /// Address of the node's CQL listener, which receives the test requests for rows.
    pub(super) cql: SocketAddr,
    pub(super) http: SocketAddr,
    pub(super) node_condition: NodeCondition,
    /// Term and leader of each Raft group, according to this node.
    pub(super) leaders: BTreeMap<String, (u64, u64)>,
    /// Time of the last acknowledged write of a znode, and how long this write took.
    pub(super) last: Option<(Duration, Duration)>,
    /// Duration of the last write and read of a row, by consistency level. `None` if they have failed.
    pub(super) rows: BTreeMap<Level, Option<Duration>>,
    /// Number of rows that the node lacks although a majority of the nodes has them.
    pub(super) missing_rows: u64,
    pub(super) outcomes: BTreeMap<Probe, Outcome>,
}

impl ObservedNode {
    pub(super) fn new(number: u64, zookeeper: SocketAddr, cql: SocketAddr, http: SocketAddr) -> ObservedNode {
        ObservedNode {
            number,
            region: None,
            zookeeper,
            cql,
            http,
            node_condition: NodeCondition::Runs,
            leaders: BTreeMap::new(),
            last: None,
            rows: BTreeMap::new(),
            missing_rows: 0,
            outcomes: BTreeMap::new(),
        }
    }

    fn serves(&self, now: Duration) -> bool {
        self.node_condition != NodeCondition::Killed
            && self.last.is_some_and(|(when, _)| now.saturating_sub(when) < RECENT)
    }

    /// Returns the duration of a recent write of a znode, if there is one. The outer `None` stands for no write yet.
    pub(super) fn znode_write(&self, now: Duration) -> Option<Option<Duration>> {
        self.last.map(|(_, took)| Some(took).filter(|_| self.serves(now)))
    }

    /// Returns the consistency levels at which rows can be used through this node.
    fn working_levels(&self) -> Vec<&'static str> {
        let working = self.rows.iter().filter(|(_, took)| took.is_some());
        working.map(|(level, _)| level.name()).collect()
    }
}

/// Latest results of the requests for rows on a node.
#[derive(Default)]
struct RowState {
    /// Working consistency levels, and since when they are the same.
    levels: Vec<&'static str>,
    since: Duration,
    /// The levels that were reported last.
    reported: Vec<&'static str>,
    /// Maximum number of missing rows since the node last had all of them.
    missing_max: u64,
}

/// Output of the demo: the whole screen on a terminal, otherwise lines of text.
pub(super) struct Screen {
    is_terminal: bool,
    web_page: SocketAddr,
    began: Duration,
    /// Recent events, the oldest first.
    pub(super) recent_events: Vec<String>,
    /// Last reported state of each node, by number: its condition, and whether it accepts writes of znodes.
    conditions: BTreeMap<u64, (NodeCondition, bool)>,
    row_states: BTreeMap<u64, RowState>,
    /// Last reported term and leader of each Raft group.
    leaders: BTreeMap<String, (u64, u64)>,
}

impl Screen {
    /// Creates the screen. `is_terminal` is false if the output is not a terminal.
    pub(super) fn new(is_terminal: bool, web_page: SocketAddr, now: Duration) -> Screen {
        Screen {
            is_terminal,
            web_page,
            began: now,
            recent_events: Vec::new(),
            conditions: BTreeMap::new(),
            row_states: BTreeMap::new(),
            leaders: BTreeMap::new(),
        }
    }

    /// Reports the address of the web page.
    pub(super) fn begin(&self) {
        say!("console: http://{}/", self.web_page);
    }

    /// Shows the current state.
    pub(super) fn show(&mut self, nodes: &[ObservedNode], selected: usize, now: Duration) {
        let events = self.changes(nodes, now);
        self.recent_events.extend_from_slice(&events);
        self.recent_events.drain(..self.recent_events.len().saturating_sub(EVENTS_MAX));
        if report::is_json() {
            events.iter().for_each(|event| report::say_text(event));
            return drop(report::flush());
        }
        let text = if self.is_terminal {
            // Moves the cursor to the top left, prints the text, and clears the rest of each line and of the screen.
            let frame = self.draw(nodes, selected, now).replace('\n', "\x1b[K\n");
            format!("\x1b[H{frame}\x1b[J")
        } else {
            events.into_iter().map(|line| line + "\n").collect()
        };
        // Errors of standard output are ignored, so that the nodes continue to run.
        let mut out = std::io::stdout().lock();
        let _ = out.write_all(text.as_bytes()).and_then(|()| out.flush());
    }

    /// Reports the end of the demo.
    pub(super) fn end(&self) {
        say!("stopping");
    }

    /// Returns a line for each change since the last call.
    fn changes(&mut self, nodes: &[ObservedNode], now: Duration) -> Vec<String> {
        let mut events = Vec::new();
        for node in nodes {
            let current = (node.node_condition, node.serves(now));
            let previous = self.conditions.insert(node.number, current);
            if previous.map(|(condition, _)| condition) != Some(node.node_condition) {
                events.push(format!("node {}: {}", node.number, node.node_condition.name()));
            }
            if previous.is_some_and(|(_, served)| served) != current.1 {
                events.push(match (current.1, node.node_condition) {
                    (true, _) => format!("node {} takes writes of znodes", node.number),
                    (false, NodeCondition::Isolated) => {
                        format!(
                            "node {} refuses writes of znodes, because it is not connected to a majority",
                            node.number
                        )
                    }
                    (false, _) => format!("node {} takes no writes of znodes", node.number),
                });
            }
            events.extend(self.row_changes(node, now));
        }
        // Only the highest term counts, because an isolated leader does not know that another node has replaced it.
        for (group, (term, leader)) in nodes.iter().flat_map(|node| &node.leaders) {
            let known = self.leaders.get(group);
            if known.is_none_or(|(last, _)| term > last) {
                events.push(format!("{group}: node {leader} leads, in term {term}"));
                self.leaders.insert(group.clone(), (*term, *leader));
            }
        }
        let at = (now - self.began).as_secs_f64();
        events.into_iter().map(|line| format!("{at:6.1} s  {line}")).collect()
    }

    /// Returns a line if the working consistency levels have changed, and a line if the node has caught up.
    fn row_changes(&mut self, node: &ObservedNode, now: Duration) -> Vec<String> {
        let mut events = Vec::new();
        let state = self.row_states.entry(node.number).or_default();
        let levels = node.working_levels();
        if levels != state.levels {
            (state.levels, state.since) = (levels, now);
        }
        if state.levels != state.reported && now - state.since >= STABLE {
            state.reported.clone_from(&state.levels);
            events.push(match &state.levels[..] {
                [] => format!("node {} serves no rows", node.number),
                levels => format!("node {} serves rows at {}", node.number, levels.join(", ")),
            });
        }
        state.missing_max = state.missing_max.max(node.missing_rows);
        if node.missing_rows == 0 {
            let missed = mem::take(&mut state.missing_max);
            if missed >= MISSING_MIN {
                events.push(format!("node {} has caught up: it had missed {missed} rows", node.number));
            }
        }
        events
    }

    pub(super) fn groups_led_by(&self, node: &ObservedNode) -> Vec<&str> {
        let led = self.leaders.iter().filter(|(_, (_, leader))| *leader == node.number);
        led.map(|(group, _)| &**group).collect()
    }

    fn draw(&self, nodes: &[ObservedNode], selected: usize, now: Duration) -> String {
        let titles = ["", "node", "state", "leads", "znode", "ONE", "QUORUM", "ALL", "missing"];
        let mut rows = vec![titles.map(str::to_owned)];
        for (at, node) in nodes.iter().enumerate() {
            let leads = self.groups_led_by(node);
            let [one, quorum, all] = LEVELS.map(|level| outcome(node, node.rows.get(&level).copied()));
            rows.push([
                if at == selected { ">" } else { "" }.to_owned(),
                format!("{} {}", node.number, node.region.unwrap_or_default()).trim_end().to_owned(),
                node.node_condition.name().to_owned(),
                if leads.is_empty() { "-".to_owned() } else { leads.join(", ") },
                outcome(node, node.znode_write(now)),
                one,
                quorum,
                all,
                if node.missing_rows == 0 { "-".to_owned() } else { node.missing_rows.to_string() },
            ]);
        }
        let addresses: Vec<String> = nodes.iter().map(|node| node.zookeeper.to_string()).collect();
        let cql = nodes[selected].cql;
        format!(
            "holdfast demo: {} nodes, console at http://{}/\n\n{}\n\
             znode: time for writing a znode   ONE, QUORUM, ALL: for writing and reading a row\n\
             missing: rows that the node does not have yet\n\n{}\n\n\
             1-{} select a node   k kill or restart it   p pause or resume it   c isolate or reconnect it   q quit\n\
             try it: zkCli.sh -server {}\n        cqlsh {} {}\n",
            nodes.len(),
            self.web_page,
            table(&rows),
            self.recent_events.join("\n"),
            nodes.len(),
            addresses.join(","),
            cql.ip(),
            cql.port()
        )
    }
}

/// Describes the last test of a node: how long it took, or that it has failed. `tested` is `None` if there was no test
/// yet.
fn outcome(node: &ObservedNode, tested: Option<Option<Duration>>) -> String {
    match tested.filter(|_| node.node_condition != NodeCondition::Killed) {
        None => "-".to_owned(),
        Some(None) => "fails".to_owned(),
        Some(Some(took)) => format!("{:.1} ms", took.as_secs_f64() * 1e3),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn address(port: u16) -> SocketAddr {
        ([127, 0, 0, 1], port).into()
    }

    fn node(number: u64) -> ObservedNode {
        ObservedNode::new(number, address(2181), address(9042), address(7070))
    }

    #[test]
    fn each_change_is_reported_once() {
        let mut nodes = [node(1), node(2)];
        let mut screen = Screen::new(false, address(7069), Duration::ZERO);
        assert_eq!(screen.changes(&nodes, SECOND), ["   1.0 s  node 1: runs", "   1.0 s  node 2: runs"]);
        nodes[0].leaders = [("catalog".to_owned(), (3, 2))].into();
        nodes[0].last = Some((SECOND, SECOND / 100));
        let events =
            ["   1.5 s  node 1 takes writes of znodes", "   1.5 s  catalog: node 2 leads, in term 3"];
        assert_eq!(screen.changes(&nodes, SECOND * 3 / 2), events);
        assert!(screen.draw(&nodes, 0, SECOND).contains("10.0 ms"));
        nodes[0].node_condition = NodeCondition::Isolated;
        // Node 2 reports a leader of an older term. The screen must ignore it.
        nodes[1].leaders = [("catalog".to_owned(), (2, 1))].into();
        let events = screen.changes(&nodes, SECOND * 3);
        assert!(events.len() == 2 && events[1].contains("refuses writes"), "{events:?}");
        assert!(screen.changes(&nodes, SECOND * 4).is_empty());
    }

    #[test]
    fn the_working_levels_and_the_missed_rows_are_reported() {
        let mut nodes = [node(1)];
        let mut screen = Screen::new(false, address(7069), Duration::ZERO);
        screen.changes(&nodes, Duration::ZERO);
        nodes[0].rows = LEVELS.map(|level| (level, Some(SECOND / 100))).into();
        assert!(screen.changes(&nodes, SECOND).is_empty());
        let events = ["   2.0 s  node 1 serves rows at ONE, QUORUM, ALL"];
        assert_eq!(screen.changes(&nodes, SECOND * 2), events);
        nodes[0].rows.insert(Level::All, None);
        nodes[0].missing_rows = 70;
        assert!(screen.changes(&nodes, SECOND * 3).is_empty());
        assert!(screen.draw(&nodes, 0, SECOND * 3).contains("10.0 ms  10.0 ms  fails  70"));
        nodes[0].missing_rows = 0;
        let events = [
            "   4.0 s  node 1 serves rows at ONE, QUORUM",
            "   4.0 s  node 1 has caught up: it had missed 70 rows",
        ];
        assert_eq!(screen.changes(&nodes, SECOND * 4), events);
        assert!(screen.changes(&nodes, SECOND * 5).is_empty());
    }
}
