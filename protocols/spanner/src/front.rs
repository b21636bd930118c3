//! Accepts the calls of gRPC and of REST, and checks their logins.

use std::{pin::pin, sync::Arc};

use api::Principal;
use bytes::Bytes;
use protocol_common::{
    Authenticator, BoxFuture, FailureKind, HttpClient, OperationMetrics,
    grpc::{Call, Code, GrpcService, MethodKind, Requests, Responses, Status},
};
use runtime::panics;

use crate::{
    NAME,
    caller::Caller,
    failure::{Failure, Outcome},
    methods::{self, METHODS},
    service::Service,
};

/// Maximum size of a request with wrong credentials that the server still reads, so that the client gets the error.
const MAX_REFUSED_BYTES: usize = 256 << 10;

/// Answers requests of HTTP. Each call has a copy with the result of its login.
#[derive(Clone)]
pub(crate) struct Front {
    pub(crate) service: Arc<Service>,
    authenticator: Arc<Authenticator>,
    pub(crate) host_names: Arc<[String]>,
    /// The metrics of each of [`METHODS`].
    metrics: Arc<[OperationMetrics]>,
    pub(crate) principal: Option<Principal>,
}

impl Front {
    pub(crate) fn new(
        service: Arc<Service>,
        authenticator: Arc<Authenticator>,
        host_names: &[String],
    ) -> Front {
        Front {
            service,
            authenticator,
            host_names: host_names.into(),
            metrics: METHODS.iter().map(|(_, name, _)| OperationMetrics::of(NAME, name)).collect(),
            principal: None,
        }
    }

    /// Returns the client of a request, or `None` if its credentials are missing or wrong.
    pub(crate) async fn log_in(&self, client: &HttpClient, header: Option<&str>) -> Option<Principal> {
        match header {
            None if !self.authenticator.is_required() => Some(Principal::Anonymous),
            Some(header) => {
                client.log_in_with_header(&self.service.clock, &self.authenticator, NAME, header).await.ok()
            }
            None => client.certificate_login(NAME, &self.authenticator),
        }
    }

    pub(crate) fn user_name(&self) -> Option<&str> {
        self.principal.as_ref()?.user_name()
    }

    /// Returns the maximum size of this request, given the one after a login.
    pub(crate) fn max_bytes(&self, after_login: usize) -> usize {
        if self.principal.is_some() { after_login } else { MAX_REFUSED_BYTES }
    }

    /// Returns the caller. Fails with UNAUTHENTICATED unless the login has succeeded.
    pub(crate) fn caller(&self, client: &HttpClient) -> Outcome<Caller> {
        let message =
            "the call needs the header `authorization` with `Bearer TOKEN`, or a known client certificate";
        let principal = self.principal.clone().ok_or_else(|| Failure::new(Code::Unauthenticated, message))?;
        client.confirm_login(&principal);
        Ok(Caller { principal, address: client.peer })
    }

    /// Answers a call of the method at this position in [`METHODS`].
    pub(crate) async fn answer(
        self,
        position: usize,
        caller: Caller,
        request: Bytes,
        responses: Option<Responses>,
    ) -> Outcome<Bytes> {
        panics::inject("spanner handler");
        let (_, name, method) = METHODS[position];
        let mut timer = self.metrics[position].begin(caller.address.ip());
        let work = pin!(async move {
            let method = method.map_err(|feature| {
                Failure::new(
                    Code::Unimplemented,
                    format!("{name} is not supported: Holdfast lacks {feature}"),
                )
            })?;
            sql::await_majority(&self.service.store).await?;
            methods::call(self.service, caller, method, request, responses).await
        });
        let outcome = timer.run(work).await;
        timer.finish(outcome.as_ref().err().and_then(|failure| FailureKind::of_grpc(failure.code)));
        outcome
    }
}

impl GrpcService for Front {
    type Method = usize;

    fn find_method(&self, path: &str) -> Option<(usize, MethodKind)> {
        methods::find(path)
    }

    fn unary(&self, position: usize, call: Call, request: Bytes) -> BoxFuture<Result<Bytes, Status>> {
        let front = self.clone();
        Box::pin(async move {
            let caller = front.caller(&call.client)?;
            Ok(front.answer(position, caller, request, None).await?)
        })
    }

    fn streaming(
        &self,
        position: usize,
        call: Call,
        mut requests: Requests,
        responses: Responses,
    ) -> BoxFuture<Result<(), Status>> {
        let front = self.clone();
        Box::pin(async move {
            let request =
                requests.next().await?.ok_or(Status::new(Code::Internal, "the call has no request"))?;
            let caller = front.caller(&call.client)?;
            Ok(front.answer(position, caller, request, Some(responses)).await.map(drop)?)
        })
    }
}
