//! Executes a call of a client: identifies the client, runs the operation, and counts the call.

use std::sync::Arc;

use api::Principal;
use bytes::Bytes;
use core_types::MemoryPool;
use protocol_common::{
    BoxFuture,
    grpc::{Call, Code, Requests, Responses, Status},
};
use runtime::{
    panics,
    request_memory::{self, RequestMeter},
};

use crate::{
    errors::{self, EtcdError},
    operations::{Handler, Operation},
    service::{Caller, EtcdService},
};

impl EtcdService {
    /// Executes an operation with one request and one response.
    pub(crate) fn unary(
        self: &Arc<Self>,
        operation: &'static Operation,
        call: Call,
        request: Bytes,
    ) -> BoxFuture<Result<Bytes, Status>> {
        let (service, calls) = (self.clone(), self.calls.clone());
        Box::pin(calls.measure(operation.path, call.client.peer.ip(), call.timeout, async move {
            let caller = service.begin(operation, &call)?;
            let Handler::Unary(execute) = operation.handler else { return Err(wrong_method_kind()) };
            panics::inject("etcd handler");
            let pool = service.read_memory.of(caller.principal.user_name());
            let response = RequestMeter::new(&pool).measure_future(execute(service, caller, request)).await?;
            Ok(count_if_large(response, &pool))
        }))
    }

    /// Executes an operation with several responses. The operation ends at the shutdown, and if the client needs a
    /// leader and there has been none for too long.
    pub(crate) fn streaming(
        self: &Arc<Self>,
        operation: &'static Operation,
        call: Call,
        requests: Requests,
        responses: Responses,
    ) -> BoxFuture<Result<(), Status>> {
        let (service, calls) = (self.clone(), self.calls.clone());
        Box::pin(calls.measure(operation.path, call.client.peer.ip(), call.timeout, async move {
            let caller = service.begin(operation, &call)?;
            let Handler::Streaming(execute) = operation.handler else {
                return Err(wrong_method_kind());
            };
            let (mut shutdown, mut has_lost_leader) =
                (service.shutdown.clone(), service.has_lost_leader.subscribe());
            let without_leader = async move {
                let _ = has_lost_leader.wait_for(|has_lost_leader| *has_lost_leader).await;
            };
            let needs_leader = caller.needs_leader;
            runtime::select! {
                result = execute(service, caller, requests, responses) => result.map_err(Status::from),
                () = shutdown.wait() => Err(errors::STOPPED.into()),
                () = without_leader, if needs_leader => Err(errors::NO_LEADER.into()),
            }
        }))
    }

    /// Identifies the client that has sent a call. Fails if the client needs a leader and this node knows none. Also
    /// fails if the call needs keys, and a snapshot is being restored.
    fn begin(&self, operation: &Operation, call: &Call) -> Result<Caller, EtcdError> {
        let needs_leader = call.metadata.get("hasleader").is_some_and(|value| value == "true");
        if needs_leader && !self.has_leader() {
            return Err(errors::NO_LEADER);
        }
        let identified = match operation.needs_login() {
            true => self.identify(&call.client, &call.metadata).inspect(|it| call.client.confirm_login(it)),
            false => Ok(Principal::Anonymous),
        };
        let (principal, login_error) = match identified {
            Ok(principal) => (principal, None),
            Err(error) if operation.reports_login_errors() => (Principal::Anonymous, Some(error)),
            Err(error) => return Err(error),
        };
        if operation.uses_keys() && self.keys.is_restoring() {
            return Err(errors::RESTORING);
        }
        Ok(Caller { principal, login_error, client: call.client.clone(), needs_leader })
    }
}

/// Lets a large response count in `pool` until it is sent.
fn count_if_large(bytes: Bytes, pool: &MemoryPool) -> Bytes {
    if bytes.len() <= request_memory::FREE_BYTES {
        return bytes;
    }
    let memory = pool.reserve(bytes.len());
    protocol_common::keep_reserved(bytes, memory)
}

/// Returns the error for a call that an operation's handler cannot execute. gRPC and the JSON gateway make no such
/// call, because they know the kind of each operation.
fn wrong_method_kind() -> Status {
    Status::new(Code::Unimplemented, "the operation was called in the wrong way")
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use http::{HeaderMap, HeaderValue};

    use super::*;
    use crate::{
        Settings,
        operations::OPERATIONS,
        testing::{block_on, caller, test_service, test_service_with},
    };

    fn call(metadata: HeaderMap) -> Call {
        Call { metadata, timeout: None, client: caller().client }
    }

    #[test]
    fn every_operation_needs_a_login_except_those_for_logging_in_and_health() {
        let (service, _test) = test_service_with(Settings::default(), true, Arc::default());
        let mut open = Vec::new();
        block_on(async {
            for operation in OPERATIONS {
                if !operation.needs_login() {
                    open.push(operation.name());
                    continue;
                }
                let call = call(HeaderMap::new());
                let result = match operation.handler {
                    // The stream tells the client for each watcher that there is no login.
                    _ if operation.reports_login_errors() => {
                        let caller = service.begin(operation, &call).unwrap();
                        assert_eq!(caller.principal, Principal::Anonymous);
                        Err(caller.login_error.unwrap().into())
                    }
                    Handler::Streaming(_) => {
                        let (responses, _received) = Responses::channel(1);
                        service.streaming(operation, call, Requests::of(Vec::new()), responses).await
                    }
                    _ => service.unary(operation, call, Bytes::new()).await.map(drop),
                };
                assert_eq!(result, Err(errors::USER_EMPTY.into()), "{}", operation.path);
            }
        });
        assert_eq!(open, ["Auth/AuthStatus", "Auth/Authenticate", "Health/Check", "Health/Watch"]);
    }

    #[test]
    fn streams_end_at_the_shutdown_or_if_they_need_a_leader() {
        let (service, test) = test_service();
        let mut needs_leader = HeaderMap::new();
        needs_leader.insert("hasleader", HeaderValue::from_static("true"));
        block_on(async {
            let watch = Operation::find("/grpc.health.v1.Health/Watch").unwrap();
            let mut streams = Vec::new();
            for metadata in [needs_leader.clone(), HeaderMap::new()] {
                let (responses, mut received) = Responses::channel(1);
                let stream = service.streaming(watch, call(metadata), Requests::of(Vec::new()), responses);
                let stream = runtime::task::spawn(stream);
                assert!(received.recv().await.is_some());
                streams.push((stream, received));
            }
            service.has_lost_leader.send_replace(true);
            let (with_leader, _received) = streams.remove(0);
            assert_eq!(with_leader.await.unwrap(), Err(errors::NO_LEADER.into()));
            assert!(!streams[0].0.is_finished());
            test.shutdown.trigger();
            let (other, _received) = streams.remove(0);
            assert_eq!(other.await.unwrap(), Err(errors::STOPPED.into()));

            test.store.set_leader(None);
            let put = Operation::find("/etcdserverpb.KV/Put").unwrap();
            let result = service.unary(put, call(needs_leader), Bytes::new()).await;
            assert_eq!(result, Err(errors::NO_LEADER.into()));
        });
    }
}
