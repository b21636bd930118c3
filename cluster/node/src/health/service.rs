//! Judges the health for a node whose own catalog is outdated, for example because its disk is full.

use std::time::Duration;

use api::{CATALOG_GROUP, Completion, on_completion};
use catalog::record;
use core_types::{Error, NodeId};
use rpc::{Responder, Service, ServiceId};
use serde::{Deserialize, Serialize};
use transport::IncomingMessage;

use super::{Health, conclude};
use crate::{
    census::{self, Census, report::Reporter},
    record_calls::{decode_answer, encode_answer},
};

/// Time limit of a health request to another node. That node has a current catalog, so it waits only for the nodes' reports.
const LIMIT: Duration = census::REPORT_LIMIT.saturating_add(Duration::from_secs(1));

#[derive(Serialize, Deserialize)]
struct HealthRequest {
    /// See [`conclude`].
    missed_chunks: Option<Vec<NodeId>>,
}

/// Answers each request from a new census. It passes no request on.
pub(crate) struct HealthService(pub(crate) Reporter);

impl Service for HealthService {
    fn handle(&self, _from: NodeId, request: IncomingMessage, responder: Responder) {
        let answer = encode_answer(responder);
        let missed_chunks = match record::decode::<HealthRequest>(&request, "request for the health") {
            Ok(request) => request.missed_chunks,
            Err(error) => return answer.complete(Err(error.into())),
        };
        let reporter = self.0.clone();
        let on_census = on_completion(move |census: Result<Census, Error>| {
            answer.complete(census.map(|census| conclude(census, missed_chunks, &reporter)));
        });
        census::take(&self.0, on_census);
    }
}

/// Returns another node with a current catalog. Returns `None` if there is none, or if the local catalog is current.
pub(super) fn node_with_newer_catalog(census: &Census) -> Option<NodeId> {
    let mut others = census.reports.iter().filter(|(id, _)| **id != census.cluster.local);
    let found =
        others.find(|(_, report)| report.replicas.get(&CATALOG_GROUP).is_some_and(|it| it.is_current));
    found.map(|(id, _)| *id).filter(|_| !census.is_catalog_current)
}

/// Asks `node` for the health.
pub(super) fn ask(
    local: &Reporter,
    node: NodeId,
    missed_chunks: Option<Vec<NodeId>>,
    completion: Completion<Health>,
) {
    let request = record::encode(&HealthRequest { missed_chunks }).into();
    local.context.rpc.call(node, ServiceId::Health, request, LIMIT, decode_answer("health", completion));
}
