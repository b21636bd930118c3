//! Identifies the clients of the HTTP API, and gives session tokens to the console.
//!
//! The node sets no cookie, so a browser never sends a session token for a page of another website.

use api::{Permission, Principal, ResourceName};
use core_types::Error;
use http::{
    HeaderMap, HeaderValue, StatusCode,
    header::{AUTHORIZATION, WWW_AUTHENTICATE},
};
use protocol_common::{Authenticator, ClientOrigin, HttpClient, HttpCredentials, HttpResponse, LoginRefused};
use serde_json::json;

use super::{
    access::UserPassword,
    admin::ADMIN_HEADER,
    data::DataApi,
    responses::{failure, json_of, parse_body},
};

pub(super) const LOGIN_PATH: &str = "/login";
pub(super) const LOGOUT_PATH: &str = "/logout";
pub(super) const SESSION_PATH: &str = "/session";

fn origin(client: &HttpClient) -> ClientOrigin {
    ClientOrigin { protocol: "http", address: client.peer.ip().to_canonical() }
}

fn credentials_in(headers: &HeaderMap) -> Option<HttpCredentials> {
    HttpCredentials::parse(headers.get(AUTHORIZATION)?.to_str().ok()?)
}

/// Checks the password, token or session token of a request.
pub(super) async fn identify(
    authenticator: &Authenticator,
    client: &HttpClient,
    headers: &HeaderMap,
) -> Result<Principal, LoginRefused> {
    if !authenticator.is_required() {
        return Ok(Principal::Anonymous);
    }
    let credentials = credentials_in(headers).ok_or(LoginRefused)?;
    if let HttpCredentials::Token(token) = &credentials
        && let Ok(principal) = authenticator.log_in_with_session_token(origin(client), token)
    {
        return Ok(principal);
    }
    credentials.log_in(authenticator, origin(client)).await
}

/// Answers [`LOGIN_PATH`].
pub(super) async fn log_in(
    authenticator: &Authenticator,
    client: &HttpClient,
    body: &[u8],
) -> Result<HttpResponse, Error> {
    let UserPassword { name, password } = parse_body(body)?;
    if !authenticator.is_required() {
        return Err(Error::invalid("this node needs no login"));
    }
    Ok(match authenticator.issue_session_token(origin(client), &name, password.as_bytes()).await {
        Ok(token) => json_of(&json!({ "token": token })),
        Err(LoginRefused) => {
            unauthorized("the name or the password is wrong, or too many logins have failed")
        }
    })
}

/// Answers [`LOGOUT_PATH`], which ends the session whose token the request has.
pub(super) async fn log_out(
    (store, authenticator): (&api::Store, &Authenticator),
    (client, principal): (&HttpClient, &Principal),
    headers: &HeaderMap,
) -> Result<(), Error> {
    let change = match credentials_in(headers) {
        Some(HttpCredentials::Token(token)) => authenticator.end_of_session(origin(client), &token),
        _ => None,
    };
    let change =
        change.ok_or_else(|| Error::invalid(format!("only a token from {LOGIN_PATH} can log out")))?;
    store.change_access(principal, change).await
}

/// Returns the response to a request without a login.
pub(super) fn demand_login(headers: &HeaderMap) -> HttpResponse {
    let mut response =
        unauthorized("this node answers only users: log in with a name and a password, or with a token");
    // The console always sends this header. A browser would answer the challenge with a dialog of its own.
    if !headers.contains_key(ADMIN_HEADER) {
        let challenge = HeaderValue::from_static("Basic realm=\"holdfast\", charset=\"UTF-8\"");
        response.headers_mut().append(WWW_AUTHENTICATE, challenge);
    }
    response
}

fn unauthorized(why: &str) -> HttpResponse {
    let mut response = failure(StatusCode::UNAUTHORIZED, why);
    response.headers_mut().append(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
    response
}

/// Answers [`SESSION_PATH`].
pub(super) fn describe(store: &api::Store, data: &DataApi, principal: &Principal) -> HttpResponse {
    let (authorizer, cluster) = (&store.authorizer, store.catalog.cluster());
    let listeners = data.listeners.iter().filter_map(|(name, tls)| {
        Some(json!({ "protocol": name, "address": cluster.local_node()?.client_address(name)?, "tls": tls }))
    });
    json_of(&json!({
        "user": principal.user_name(),
        "superuser": authorizer.is_superuser(principal),
        "login_required": authorizer.requires_login(),
        "may_describe_cluster": authorizer.has(principal, Permission::Describe, &ResourceName::Cluster),
        "version": env!("CARGO_PKG_VERSION"),
        "node": cluster.local,
        "listeners": Vec::from_iter(listeners),
        "models": Vec::from_iter(data.models.iter().map(|model| model.name)),
    }))
}
