//! Runs a cluster of several server processes: their certificates, their flags, and their views of the Raft groups.

use std::{collections::BTreeSet, net::SocketAddr, path::Path, process::Command, time::Duration};

use super::{
    ProxyNetwork, Server, ServerOptions, TestDir,
    certificates::Authority,
    eventually, http,
    server::binary,
    users::{operate, operator},
};

/// Time limit for each step of a cluster. Such a step usually takes seconds, but the machine may be busy compiling.
pub(crate) const LIMIT: Duration = Duration::from_secs(60);

/// Creates a certificate and its authority, which all nodes of a test share.
pub(crate) fn certificates(name: &str) -> TestDir {
    let test_dir = TestDir::new(name);
    let authority = Authority::new("nodes");
    authority.publish(&test_dir.path().join("ca.pem"));
    authority.sign(test_dir.path(), "node", 2099);
    test_dir
}

/// Returns the options of a node in `zone` that creates a cluster, or joins the cluster of the node at `join`.
pub(crate) fn launch(name: &str, certificates: &Path, zone: &str, join: Option<SocketAddr>) -> ServerOptions {
    let file = |name: &str| certificates.join(name).display().to_string();
    let mut flags = vec![
        "--set".to_owned(),
        format!("node.certificate={}", file("node.pem")),
        "--set".to_owned(),
        format!("node.key={}", file("node.key")),
        "--set".to_owned(),
        format!("node.ca={}", file("ca.pem")),
        "--set".to_owned(),
        format!("cluster.zone={zone}"),
    ];
    if let Some(address) = join {
        flags.extend(["--join".to_owned(), address.to_string()]);
    }
    let flags: Vec<&str> = flags.iter().map(String::as_str).collect();
    ServerOptions::new(name).flags(&flags)
}

/// Waits until the output of `holdfast status` contains `expected`.
pub(crate) fn await_status(node: &Server, expected: &str) {
    eventually(expected, LIMIT, || tool(&["status"], node.http()).1.contains(expected).then_some(()));
}

/// Runs `holdfast ARGUMENTS` for the running node at `http`. Returns whether the command succeeded, and its output.
pub(crate) fn tool(arguments: &[&str], http: SocketAddr) -> (bool, String) {
    let output = Command::new(binary()).args(arguments).arg("--http").arg(http.to_string()).output().unwrap();
    let text = [output.stdout, output.stderr].concat();
    (output.status.success(), String::from_utf8_lossy(&text).into_owned())
}

/// Waits until `holdfast status` succeeds at a node.
pub(crate) fn await_health(node: &Server) {
    operate(node, &["status", "--wait", "300"]);
}

/// Waits until all `nodes` name the same problems, `problem` among them, and until `/ready?copies` and the metric agree.
pub(crate) fn await_problem(nodes: &[Server], problem: &str) {
    let problems_at = |node: &Server| {
        let output = operator(node, &["status"]).output().unwrap();
        let problems = String::from_utf8(output.stderr).unwrap();
        let is_unhealthy = problems.contains(problem)
            && !output.status.success()
            && http::get(node.http(), "/ready?copies").unwrap().0 == 503
            && http::get(node.http(), "/metrics").unwrap().1.contains("holdfast_cluster_healthy 0");
        is_unhealthy.then_some(problems)
    };
    eventually(&format!("all nodes say that {problem}"), 2 * LIMIT, || {
        let answers: BTreeSet<String> = nodes.iter().map(problems_at).collect::<Option<_>>()?;
        (answers.len() == 1).then_some(())
    });
}

/// Several nodes that reach each other through a [`ProxyNetwork`]. Tests number the nodes from 0, and their node ids
/// begin with 1.
pub(crate) struct Cluster {
    pub(crate) nodes: Vec<Server>,
    pub(crate) proxy_network: ProxyNetwork,
    name: String,
    zones: Vec<String>,
    certificates: TestDir,
}

impl Cluster {
    /// Starts one node in each of `zones`, and waits until every group has the replicas that it should have.
    pub(crate) fn start(name: &str, zones: &[&str]) -> Cluster {
        let mut cluster = Cluster::plan(name, zones);
        zones.iter().for_each(|_| cluster.grow(|launch| launch));
        cluster.settle();
        cluster
    }

    /// Prepares a cluster of one node in each of `zones`, without starting any node.
    pub(crate) fn plan(name: &str, zones: &[&str]) -> Cluster {
        Cluster {
            nodes: Vec::new(),
            proxy_network: ProxyNetwork::new(zones.len()),
            name: name.to_owned(),
            zones: zones.iter().map(|&zone| zone.to_owned()).collect(),
            certificates: certificates(&format!("{name}-certificates")),
        }
    }

    /// Starts the next node, with its options changed by `customize`.
    pub(crate) fn grow(&mut self, customize: impl FnOnce(ServerOptions) -> ServerOptions) {
        let at = self.nodes.len();
        let join = (at > 0).then(|| self.proxy_network.advertised(0));
        let advertised = format!("node={}", self.proxy_network.advertised(at));
        // A load client that changes its node opens a new session. Long timeouts keep the client's old sessions until
        // the test ends.
        let flags = ["--advertise", &advertised, "--set", "zookeeper.max_session_ticks=10000"];
        let name = format!("{}-{}", self.name, at + 1);
        let launch = launch(&name, self.certificates.path(), &self.zones[at], join)
            .listen("node", &self.proxy_network.listener(at).to_string())
            .flags(&flags)
            .small_files();
        self.nodes.push(customize(launch).start());
    }

    /// Returns the folder with the certificate of the nodes.
    pub(crate) fn certificates(&self) -> &Path {
        self.certificates.path()
    }

    /// Waits until every node sees every group on all nodes, each with a leader.
    pub(crate) fn settle(&self) {
        settle(&self.nodes);
    }

    /// Returns the number of the node that a majority considers the leader of a group. No node may have been replaced,
    /// because the number is derived from the node id.
    pub(crate) fn leader(&self, group: &str) -> usize {
        eventually("a majority knows one leader", LIMIT, || {
            let all: Vec<_> = self.nodes.iter().filter_map(|node| groups(node.http())).flatten().collect();
            let leader = all.iter().find(|view| view.name == group)?.leader?;
            let agrees = |view: &&GroupView| view.name == group && view.leader == Some(leader);
            (all.iter().filter(agrees).count() * 2 > self.nodes.len()).then_some(leader as usize - 1)
        })
    }
}

/// Waits until each of `nodes` sees every Raft group on all of them, each with a leader.
pub(crate) fn settle(nodes: &[Server]) {
    for node in nodes {
        eventually("groups are where they should be", LIMIT, || {
            let groups = groups(node.http())?;
            let is_settled =
                |name| groups.iter().any(|group| group.name == name && group.is_settled(nodes.len()));
            ["catalog", "zookeeper", "etcd", "kafka", "sql", "objects"]
                .into_iter()
                .all(is_settled)
                .then_some(())
        });
    }
}

/// A Raft group in the view of one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct GroupView {
    pub(crate) name: String,
    pub(crate) voters: Vec<u64>,
    pub(crate) learners: Vec<u64>,
    /// During a membership change, the voters before the change. A majority of these voters must still agree to every
    /// decision.
    pub(crate) leaving: Vec<u64>,
    pub(crate) leader: Option<u64>,
    /// Voters and learners that the catalog wants the group to have.
    wanted: [Vec<u64>; 2],
}

impl GroupView {
    /// Returns whether the group has a leader and exactly the replicas that the catalog wants, `replicas` in number.
    fn is_settled(&self, replicas: usize) -> bool {
        self.leader.is_some()
            && self.leaving.is_empty()
            && self.wanted == [self.voters.clone(), self.learners.clone()]
            && self.wanted.iter().map(Vec::len).sum::<usize>() == replicas
    }
}

/// Returns the groups in the view of a node. Returns `None` if the node does not answer, or if it does not know the
/// replicas of every group yet.
pub(crate) fn groups(http: SocketAddr) -> Option<Vec<GroupView>> {
    let (_, body) = http::poll(http, "/groups").ok()?;
    let answer: serde_json::Value = serde_json::from_str(&body).ok()?;
    let ids = |ids: &serde_json::Value| -> Option<Vec<u64>> {
        ids.as_array()?.iter().map(serde_json::Value::as_u64).collect()
    };
    let group = |group: &serde_json::Value| {
        Some(GroupView {
            name: group["name"].as_str()?.to_owned(),
            voters: ids(&group["voters"])?,
            learners: ids(&group["learners"])?,
            leaving: ids(&group["leaving"])?,
            leader: group["leader"].as_u64(),
            wanted: [ids(&group["wanted"]["voters"])?, ids(&group["wanted"]["learners"])?],
        })
    };
    answer["groups"].as_array()?.iter().map(group).collect()
}
