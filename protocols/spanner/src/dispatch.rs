//! Passes each request of HTTP to gRPC or to REST, after its login.

use std::sync::Arc;

use http::header::AUTHORIZATION;
use protocol_common::{BoxFuture, HttpClient, HttpRequest, HttpResponse, HttpService, grpc};
use runtime::panics;

use crate::{front::Front, rest};

/// Maximum size of a request, in bytes, as in Spanner.
const MAX_REQUEST_BYTES: usize = 100 << 20;

impl HttpService for Front {
    fn host_names(&self) -> &[String] {
        &self.host_names
    }

    fn call(&self, client: Arc<HttpClient>, request: HttpRequest) -> BoxFuture<HttpResponse> {
        let mut front = self.clone();
        Box::pin(async move {
            panics::inject("spanner decoder");
            let header =
                request.headers().get(AUTHORIZATION).and_then(|value| value.to_str().ok()).map(str::to_owned);
            front.principal = front.log_in(&client, header.as_deref()).await;
            if !grpc::is_grpc(&request) {
                return Box::pin(rest::handle(front, client, request)).await;
            }
            let max_bytes = front.max_bytes(MAX_REQUEST_BYTES);
            grpc::handle(&front, client, request, max_bytes).await
        })
    }
}
