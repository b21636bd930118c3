//! Implements [`LocalClient`], through which locks and elections use the operations on keys.

use std::sync::Arc;

use bytes::Bytes;
use prost::Message;
use protocol_common::grpc::{Code, Requests, ResponseStream};

use crate::{
    errors::{self, EtcdError},
    messages::{
        Compare, DeleteRangeRequest, RequestOp, TxnRequest, TxnResponse, WatchCreateRequest, WatchRequest,
        WatchResponse,
        compare::{CompareResult, CompareTarget, TargetUnion},
        request_op::Request,
        watch_request::RequestUnion,
    },
    operations::{UnaryHandler, decode, kv, watch},
    service::{Caller, EtcdService},
};

/// Calls operations on behalf of a client, with its permissions.
pub(crate) struct LocalClient {
    service: Arc<EtcdService>,
    caller: Caller,
}

impl LocalClient {
    pub(crate) fn new(service: Arc<EtcdService>, caller: Caller) -> LocalClient {
        LocalClient { service, caller }
    }

    /// Calls an operation with one response.
    pub(crate) async fn call<M: Message + Default>(
        &self,
        operation: UnaryHandler,
        request: &impl Message,
    ) -> Result<M, EtcdError> {
        let request = request.encode_to_vec().into();
        decode(operation(self.service.clone(), self.caller.clone(), request).await?)
    }

    /// Executes a transaction. It chooses `success` if `key` was created at `create_revision`. Revision 0 stands for a
    /// key that does not exist.
    pub(crate) async fn txn(
        &self,
        key: &Bytes,
        create_revision: i64,
        success: Vec<Request>,
        failure: Vec<Request>,
    ) -> Result<TxnResponse, EtcdError> {
        let compare = Compare {
            result: CompareResult::Equal as i32,
            target: CompareTarget::Create as i32,
            key: key.clone(),
            target_union: Some(TargetUnion::CreateRevision(create_revision)),
            range_end: Bytes::new(),
        };
        let (success, failure) = (operations(success), operations(failure));
        self.call(kv::txn, &TxnRequest { compare: vec![compare], success, failure }).await
    }

    /// Deletes a key unless it was deleted since `create_revision`, at which it was created.
    pub(crate) async fn delete(&self, key: Bytes, create_revision: i64) -> Result<TxnResponse, EtcdError> {
        let request = DeleteRangeRequest { key: key.clone(), ..DeleteRangeRequest::default() };
        self.txn(&key, create_revision, vec![Request::RequestDeleteRange(request)], Vec::new()).await
    }

    /// Watches keys.
    pub(crate) fn watch(&self, request: WatchCreateRequest) -> KeyWatch {
        let request = WatchRequest { request_union: Some(RequestUnion::CreateRequest(request)) };
        let requests = Requests::of(vec![request.encode_to_vec().into()]);
        let start = |responses| watch::watch(self.service.clone(), self.caller.clone(), requests, responses);
        KeyWatch(ResponseStream::new(start))
    }
}

/// Creates an error of etcd's client library. etcd's server uses that library for locks and elections, and passes its
/// errors on without a code.
pub(crate) fn client_error(text: &'static str) -> EtcdError {
    EtcdError::new(Code::Unknown, text)
}

/// Creates the operations of a transaction.
pub(super) fn operations(requests: Vec<Request>) -> Vec<RequestOp> {
    requests.into_iter().map(|request| RequestOp { request: Some(request) }).collect()
}

/// The events of some keys.
pub(crate) struct KeyWatch(ResponseStream<EtcdError>);

impl KeyWatch {
    /// Waits for the next events. Returns `None` if a compaction has removed them, so that the keys must be read again.
    pub(crate) async fn next(&mut self) -> Result<Option<WatchResponse>, EtcdError> {
        loop {
            let response: WatchResponse = decode(self.0.next().await.unwrap_or(Err(errors::STOPPED))?)?;
            if response.compact_revision > 0 {
                return Ok(None);
            }
            if response.canceled {
                return Err(EtcdError::new(Code::Unknown, response.cancel_reason));
            }
            if !response.events.is_empty() {
                return Ok(Some(response));
            }
        }
    }
}
