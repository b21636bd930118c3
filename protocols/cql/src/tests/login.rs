//! Tests the login of clients, and what they may do before it and after the loss of their role.

use std::{collections::BTreeMap, sync::Arc};

use api::{Permission, Role};
use core_types::RoleId;

use super::{Client, StubStore, error_code, framed, frames, query};
use crate::ops::OPERATIONS;

const STARTUP: &[u8] = b"\0\x01\0\x0bCQL_VERSION\0\x053.0.0";
const AUTHENTICATE: &[u8] = b"\0\x2forg.apache.cassandra.auth.PasswordAuthenticator";
/// An AUTH_SUCCESS contains a null token.
const NO_TOKEN: &[u8] = &[0xff; 4];

/// Returns a store with the role `ann`, who has the password `secret`, and may read the table `sample.t` and traces.
fn store() -> Arc<StubStore> {
    let readable = ["table:sample.t", "keyspace:system_traces"];
    let ann = Role {
        id: RoleId(1),
        name: "ann".to_owned(),
        is_superuser: false,
        can_login: true,
        verifiers: credentials::password_verifiers("ann", "secret", [1; 16]),
        member_of: Default::default(),
        options: Default::default(),
        grants: BTreeMap::from(
            readable.map(|resource| (resource.parse().unwrap(), [Permission::Read].into_iter().collect())),
        ),
    };
    let store = StubStore::with_options(&[]);
    store.set_roles([ann]);
    store
}

/// Returns a client that has sent STARTUP and must log in.
fn started(store: &Arc<StubStore>, version: u8) -> Client {
    let mut client = Client::with_store(store.clone(), usize::MAX);
    let response = client.request(&framed(version, 0, 0, 1, STARTUP));
    assert_eq!(response, framed(0x80 | version, 0, 0, 3, AUTHENTICATE));
    client
}

/// Sends an AUTH_RESPONSE, and returns the opcode and the body of the response.
fn log_in(client: &mut Client, version: u8, token: &str) -> (u8, Vec<u8>) {
    let body = [&(token.len() as u32).to_be_bytes()[..], token.as_bytes()].concat();
    let (opcode, _, body) = frames(&client.request(&framed(version, 0, 7, 0x0f, &body))).remove(0);
    (opcode, body)
}

fn logged_in(store: &Arc<StubStore>) -> Client {
    let mut client = started(store, 4);
    assert_eq!(log_in(&mut client, 4, "\0ann\0secret"), (0x10, NO_TOKEN.to_vec()));
    client
}

fn long_string(text: &str) -> Vec<u8> {
    [&(text.len() as u32).to_be_bytes()[..], text.as_bytes()].concat()
}

/// Returns the error code of the response to a request.
fn failure(client: &mut Client, request: &[u8]) -> u32 {
    let (opcode, _, body) = frames(&client.request(request)).remove(0);
    assert_eq!(opcode, 0, "the request must fail");
    error_code(&body)
}

#[test]
fn a_client_logs_in_with_its_password() {
    let store = store();
    for version in 3..=5 {
        let mut client = started(&store, version);
        for token in ["\0ann\0wrong", "\0nobody\0secret"] {
            let (opcode, body) = log_in(&mut client, version, token);
            let name = token.split('\0').nth(1).unwrap();
            let text = format!("Provided username {name} and/or password are incorrect");
            assert_eq!((opcode, error_code(&body)), (0, 0x0100));
            assert!(body.ends_with(text.as_bytes()));
        }
        // In version 5, the response has a segment, unlike the one to STARTUP.
        assert_eq!(log_in(&mut client, version, "\0ann\0secret"), (0x10, NO_TOKEN.to_vec()));
        let (opcode, body) = log_in(&mut client, version, "\0ann\0secret");
        assert_eq!((opcode, error_code(&body)), (0, 0x0a), "a client logs in once");
    }
}

#[test]
fn no_operation_is_accepted_before_the_login() {
    let mut client = started(&store(), 4);
    for operation in &OPERATIONS {
        let request = framed(4, 0, 1, operation.opcode, &[]);
        let (opcode, _, body) = frames(&client.request(&request)).remove(0);
        match operation.name {
            "OPTIONS" => assert_eq!(opcode, 6),
            name => assert_eq!((opcode, error_code(&body)), (0, 0x0a), "{name}"),
        }
    }
    assert!(client.send(&framed(4, 0, 1, 0x0f, &[0; 70_000])).is_err(), "the token is too long");
}

#[test]
fn a_client_may_do_only_what_was_granted() {
    let mut client = logged_in(&store());
    let select = "SELECT d FROM sample.t WHERE a = 1 AND b = 'x'";
    // The store rejects every request as overloaded.
    assert_eq!(failure(&mut client, &query(1, select)), 0x1001);
    for statement in [
        "INSERT INTO sample.t (a, b, c) VALUES (1, 'x', now())",
        "TRUNCATE sample.t",
        "CREATE ROLE eve",
        "SELECT * FROM system_auth.roles",
        "SELECT * FROM system_views.clients",
    ] {
        assert_eq!(failure(&mut client, &query(1, statement)), 0x2100, "{statement}");
    }
    // Drivers must be able to read the first table without a permission.
    for statement in ["SELECT key FROM system.local", "SELECT client FROM system_traces.sessions"] {
        assert_eq!(frames(&client.request(&query(1, statement)))[0].0, 8, "{statement}");
    }
}

#[test]
fn a_dropped_role_can_do_nothing() {
    let store = store();
    let mut client = logged_in(&store);
    let text = "SELECT key FROM system.local";
    let prepared = frames(&client.request(&framed(4, 0, 1, 9, &long_string(text)))).remove(0).2;
    let id = &prepared[4..22];
    store.set_roles([]);
    let insert = long_string("INSERT INTO sample.t (a, b, c) VALUES (1, 'x', now())");
    for request in [
        query(1, text),
        framed(4, 0, 1, 9, &long_string(text)),
        framed(4, 0, 1, 0x0a, &[id, &[0, 1, 0]].concat()),
        framed(4, 0, 1, 0x0d, &[&[0, 0, 1, 0][..], &insert, &[0, 0, 0, 1, 0]].concat()),
        framed(4, 0, 1, 0x0b, b"\0\x01\0\x0dSCHEMA_CHANGE"),
    ] {
        assert_eq!(failure(&mut client, &request), 0x2100, "opcode {}", request[4]);
    }
}

#[test]
fn traces_and_the_list_of_prepared_statements_contain_no_passwords() {
    let mut client = Client::new().started();
    let statement = "CREATE ROLE r WITH PASSWORD = 'secret' AND LOGIN = true";
    let mut request = query(1, statement);
    request[1] = 2;
    client.request(&request);
    let traces = client.handler.server().traces.list();
    assert!(!traces.is_empty() && !format!("{traces:?}").contains("secret"));

    // Not even the id of such a statement is shown, because it is a hash of the text.
    client.request(&framed(4, 0, 1, 9, &long_string(statement)));
    let (opcode, _, body) =
        frames(&client.request(&query(1, "SELECT prepared_id FROM system.prepared_statements"))).remove(0);
    assert!(opcode == 8 && body.ends_with(&[0; 4]), "the result must have no rows: {body:?}");
}
