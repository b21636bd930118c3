//! Passes the requests of an operator to the scrubbers of all nodes.

use std::{
    collections::{BTreeSet, VecDeque},
    mem,
    sync::Arc,
    time::Duration,
};

use api::{Action, Completion, Permit, Resource};
use catalog::record;
use core_types::{Error, NodeId, TableId};
use rpc::{Responder, Service, ServiceId};
use runtime::sync::Mutex;
use serde::{Deserialize, Serialize};
use transport::IncomingMessage;

use crate::{
    Node, NodeCore,
    collector::collect,
    damage_list::{DamageList, DamagedFile},
    record_calls::{decode_answer, encode_answer},
};

/// Time within which a node must answer.
const LIMIT: Duration = Duration::from_secs(3);
/// Number of checks whose ids a node remembers, so that several operators can wait at the same time.
const MAX_IDS: usize = 16;
/// Maximum length of [`FileCheck::found`].
const MAX_FOUND: usize = 100;

/// A request to the scrubber of a node. Nodes exchange it as a [record].
#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum ScrubRequest {
    /// Begins a round without pauses, unless the node knows this id.
    Check(u64),
    /// Lets the repairs of these tables do without the copies that are lost.
    AcceptLoss(Vec<TableId>),
}

/// The progress of `holdfast check files`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileChecks {
    /// The nodes that have answered, ascending.
    pub nodes: Vec<FileCheck>,
    /// The other nodes.
    pub absent: Vec<NodeId>,
}

/// The progress of `holdfast check files` on one node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileCheck {
    pub node: NodeId,
    /// `true` until the node has read all files.
    pub is_running: bool,
    /// Number of files that the node has read.
    pub files: u64,
    /// Size of the good ones among them, in bytes.
    pub bytes: u64,
    /// The first damaged files that the node has found during the check, repaired or not.
    pub found: Vec<DamagedFile>,
    /// Number of all damaged files that the node has found during the check.
    pub found_files: u64,
    /// The files that are damaged now.
    pub damaged: Vec<DamagedFile>,
    /// The reason why some files were not checked.
    pub error: Option<String>,
}

/// The check that an operator has requested last.
#[derive(Default)]
pub(crate) struct RequestedCheck(Mutex<CheckState>);

#[derive(Default)]
struct CheckState {
    ids: VecDeque<u64>,
    /// `true` until the scrubber has begun a round for the last id.
    is_waiting: bool,
    progress: FileCheck,
}

impl RequestedCheck {
    /// Asks for a round, unless the id is known. Returns whether it was new.
    fn request(&self, id: u64) -> bool {
        let mut state = self.0.lock();
        let is_new = !state.ids.contains(&id);
        if is_new {
            state.ids.push_front(id);
            state.ids.truncate(MAX_IDS);
            state.is_waiting = true;
            state.progress = FileCheck { is_running: true, ..FileCheck::default() };
        }
        is_new
    }

    /// Returns whether the scrubber must begin a round.
    pub(super) fn begin(&self) -> bool {
        mem::take(&mut self.0.lock().is_waiting)
    }

    /// Changes the progress while the requested round runs.
    fn update(&self, change: impl FnOnce(&mut FileCheck)) {
        let mut state = self.0.lock();
        if !state.is_waiting && state.progress.is_running {
            change(&mut state.progress);
        }
    }

    pub(super) fn count_file(&self, bytes: u64) {
        self.update(|check| (check.files, check.bytes) = (check.files + 1, check.bytes + bytes));
    }

    pub(super) fn add_found(&self, file: String, fault: String) {
        self.update(|check| {
            check.found.push(DamagedFile { file, fault, ..DamagedFile::default() });
            check.found.truncate(MAX_FOUND);
            check.found_files += 1;
        });
    }

    pub(super) fn set_error(&self, cause: &str) {
        self.update(|check| check.error = Some(cause.to_owned()));
    }

    pub(super) fn end(&self) {
        self.update(|check| check.is_running = false);
    }
}

/// Executes the requests of all nodes on this one.
pub(crate) struct ScrubService {
    pub(crate) list: Arc<DamageList>,
    pub(crate) requested: Arc<RequestedCheck>,
}

impl Service for ScrubService {
    fn handle(&self, _from: NodeId, request: IncomingMessage, responder: Responder) {
        let request = record::decode(&request, "request to the scrubber").map_err(Error::from);
        encode_answer(responder).complete(request.map(|request| self.execute(&request)));
    }
}

impl ScrubService {
    fn execute(&self, request: &ScrubRequest) -> FileCheck {
        match request {
            ScrubRequest::Check(id) if self.requested.request(*id) => self.list.retry_now(),
            ScrubRequest::Check(_) => {}
            ScrubRequest::AcceptLoss(tables) => {
                tables.iter().for_each(|table| self.list.give_consent(*table));
                self.list.retry_now();
            }
        }
        // In the other order, the last file of a finished round could be missing from the list.
        let progress = self.requested.0.lock().progress.clone();
        FileCheck { damaged: self.list.report(), ..progress }
    }
}

impl NodeCore {
    pub(crate) fn ask_own_scrubber(&self, request: &ScrubRequest) -> FileCheck {
        ScrubService { list: self.context.damage.clone(), requested: self.requested_check.clone() }
            .execute(request)
    }

    /// Sends a request to all nodes.
    pub(crate) fn ask_scrubbers(&self, request: &ScrubRequest, completion: Completion<FileChecks>) {
        let cluster = self.context.published.cluster();
        let rpc = &self.context.rpc;
        let nodes: BTreeSet<_> =
            cluster.remaining_nodes().map(|node| node.id).chain([cluster.local]).collect();
        let ask = |node, answer: Completion<FileCheck>| {
            if node == cluster.local {
                return answer.complete(Ok(self.ask_own_scrubber(request)));
            }
            let answer = decode_answer("answer of a scrubber", answer);
            rpc.call(node, ServiceId::Scrubber, record::encode(request).into(), LIMIT, answer);
        };
        collect(rpc, LIMIT, nodes.clone(), ask, move |answers| {
            let absent = nodes.into_iter().filter(|node| !answers.contains_key(node)).collect();
            let nodes = answers.into_iter().map(|(node, check)| FileCheck { node, ..check }).collect();
            completion.complete(Ok(FileChecks { nodes, absent }));
        });
    }
}

impl Node {
    /// Lets all nodes check their files, and returns their progress. The first call with an id begins the check. Needs an
    /// `Alter` permit on the cluster.
    ///
    /// # Errors
    /// If the permit does not allow it, or if the node has stopped.
    pub async fn check_files(&self, permit: Permit, id: u64) -> Result<FileChecks, Error> {
        permit.check(Action::Alter, Resource::Cluster)?;
        api::future_of(|done| self.node_core.ask_scrubbers(&ScrubRequest::Check(id), done)).await
    }
}
