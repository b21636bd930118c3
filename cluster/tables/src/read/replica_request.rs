//! Sends a read to one of the nodes that store the rows.

use api::on_completion;
use bytes::Bytes;
use core_types::{Error, NodeId};
use lsm::ReadSpec;
use rpc::ServiceId;

use super::{
    ReadJob,
    answer::{RemoteAnswer, ReplicaAnswer, RequestHeader},
    own_data::read_own,
};
use crate::table_info::table_dropped;

/// A read that can be sent to every owner of the rows. All owners get the same time and the same dropped columns, so
/// they agree on which cells are live.
pub(super) struct ReplicaRequest {
    pub(super) job: ReadJob,
    pub(super) spec: ReadSpec,
}

impl ReplicaRequest {
    /// Reads from `node`, which may be this node. `done` may be called before this method returns.
    pub(super) fn ask<A: ReplicaAnswer>(
        &self,
        node: NodeId,
        done: impl FnOnce(Result<A, Error>) + Send + 'static,
    ) {
        let ReplicaRequest { job, spec } = self;
        let ring_version = job.info.ring.version;
        if node == job.local {
            return read_own(&job.context, spec.clone(), ring_version, move |_, answer| done(answer));
        }
        let schema_epoch = job.context.schema_epoch();
        let header = RequestHeader { kind: A::KIND, schema_epoch, ring_version };
        let own = job.clone();
        let answered = on_completion(move |answer: Result<Bytes, Error>| {
            match answer.and_then(|answer| Ok(RemoteAnswer::<A>::decode(&answer)?)) {
                Ok(RemoteAnswer::Found(answer)) => done(Ok(answer)),
                Ok(RemoteAnswer::NoTable { schema_epoch }) => own.after_drop::<A>(schema_epoch, done),
                Err(cause) => done(Err(cause)),
            }
        });
        let request = header.encode(spec);
        job.context.rpc.call(node, ServiceId::Reads, request, job.time_left(), answered);
    }
}

impl ReadJob {
    /// Ends a read of a table that does not exist any more in the schema with this epoch. Waits until this node has the
    /// schema: if the table was truncated or created again, the caller finds the table's new id there.
    fn after_drop<A: ReplicaAnswer>(
        &self,
        schema_epoch: u64,
        done: impl FnOnce(Result<A, Error>) + Send + 'static,
    ) {
        let answer = Box::new(move |_| done(Err(table_dropped())));
        self.context.after_schema(schema_epoch, self.time_left(), answer);
    }
}
