//! Answers the reads of other nodes from this node's data.

use std::sync::Arc;

use api::Page;
use core_types::{Error, ErrorKind, NodeId};
use lsm::{RawPage, ReadSpec};
use rpc::{Responder, Service};
use transport::IncomingMessage;

use super::{
    answer::{AnswerKind, RemoteAnswer, ReplicaAnswer, RequestHeader},
    own_data::read_own,
};
use crate::{context::TablesContext, read::ROUND_ROWS_MAX};

/// Size above which an answer is replaced by one with fewer rows, in bytes. The transport accepts longer messages, but
/// not much longer ones.
const ANSWER_BYTES_MAX: usize = 16 << 20;

/// Answers the reads of other nodes.
pub(crate) struct ReadService {
    pub(crate) context: Arc<TablesContext>,
}

impl Service for ReadService {
    fn handle(&self, _from: NodeId, request: IncomingMessage, responder: Responder) {
        let (header, spec) = match RequestHeader::decode(&request) {
            Ok(decoded) => decoded,
            Err(error) => return responder.respond(Err(error.into())),
        };
        drop(request);
        let spec = ReadSpec {
            scan_rows: spec.scan_rows.min(ROUND_ROWS_MAX),
            // A conditional write needs all its rows, and therefore sets no limit.
            limit_bytes: spec.limit_bytes.min(ANSWER_BYTES_MAX),
            ..spec
        };
        let (table, ring_version) = (spec.table, header.ring_version);
        let check_ring = move |context: &TablesContext| context.check_ring(table, ring_version);
        if check_ring(&self.context).is_ok() {
            return answer(&self.context, header, spec, responder);
        }
        // This node may not know the table yet. If the schema is late, the coordinator can still ask another node.
        let (context, limit) = (self.context.clone(), responder.time_left() / 2);
        let begin = move |known: Result<(), Error>| match known.and_then(|()| check_ring(&context)) {
            Ok(()) => answer(&context, header, spec, responder),
            Err(cause) => fail(&context, cause, responder),
        };
        self.context.after_schema(header.schema_epoch, limit, Box::new(begin));
    }
}

fn answer(context: &Arc<TablesContext>, header: RequestHeader, spec: ReadSpec, responder: Responder) {
    match header.kind {
        AnswerKind::Page => answer_with::<Page>(context, spec, header.ring_version, responder),
        AnswerKind::RawPage => answer_with::<RawPage>(context, spec, header.ring_version, responder),
    }
}

/// Reads the selected rows and sends them. If the answer is too long, reads a shorter page instead.
fn answer_with<A: ReplicaAnswer>(
    context: &Arc<TablesContext>,
    spec: ReadSpec,
    ring_version: u64,
    responder: Responder,
) {
    let own = context.clone();
    read_own(context, spec, ring_version, move |spec, found: Result<A, Error>| {
        let answer = match found {
            Ok(found) => RemoteAnswer::Found(found).encode(),
            Err(cause) => return fail(&own, cause, responder),
        };
        if answer.len() <= ANSWER_BYTES_MAX || spec.scan_rows <= 1 {
            return responder.respond(Ok(answer));
        }
        let scan_rows = spec.scan_rows / 4;
        answer_with::<A>(&own, ReadSpec { scan_rows, ..spec }, ring_version, responder);
    });
}

fn fail(context: &TablesContext, cause: Error, responder: Responder) {
    responder.respond(match cause.kind {
        ErrorKind::NotFound => {
            let schema_epoch = context.schema_epoch();
            Ok(RemoteAnswer::<Page>::NoTable { schema_epoch }.encode())
        }
        _ => Err(cause),
    });
}
