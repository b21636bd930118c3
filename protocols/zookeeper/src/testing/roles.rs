//! Tests of servers whose clients must log in: logins, and the permissions of roles on subtrees of znodes.
#![allow(clippy::unwrap_used)]

use std::time::Duration;

use api::{AccessRules, Permission, Permissions, ResourceName, Role};
use core_types::RoleId;

use super::{client::*, *};
use crate::{
    fuzzing::lively, lost_permissions::has_lost, ops::OPERATIONS,
    revocation::close_sessions_of_revoked_users, wire::request::opcode,
};

/// A minimal certificate with the subject `CN=client`.
const CERTIFICATE: &[u8] = b"\x30\x1e\x30\x1c\x02\x01\x05\x30\x00\x30\x00\x30\x00\x30\x11\x31\x0f\
    \x30\x0d\x06\x03\x55\x04\x03\x0c\x06client";

const ALL: [Permission; 2] = [Permission::Read, Permission::Write];

/// Returns the rules with the role `client`, to which the certificate belongs. It has these permissions.
fn rules(grants: &[(&str, &[Permission])]) -> AccessRules {
    let grant = |(path, permissions): &(&str, &[Permission])| {
        let permissions: Permissions = permissions.iter().copied().collect();
        (ResourceName::Znodes((*path).to_owned()), permissions)
    };
    let role = Role {
        id: RoleId(1),
        name: "client".to_owned(),
        is_superuser: false,
        can_login: true,
        verifiers: [(credentials::CERTIFICATE.to_owned(), "CN=client".to_owned())].into(),
        member_of: [].into(),
        options: Default::default(),
        grants: grants.iter().map(grant).collect(),
    };
    AccessRules { roles: [(role.name.clone(), Arc::new(role))].into(), ..AccessRules::default() }
}

/// Starts a server whose clients must log in. The role `client` has these permissions. All four-letter words are in the
/// whitelist.
fn server_with(grants: &[(&str, &[Permission])]) -> (TestServer, Arc<RoleCatalog>) {
    let catalog = Arc::new(RoleCatalog::default());
    catalog.set_roles(rules(grants));
    let roles = catalog.clone();
    let authorizer = Authorizer::with_roles(move || roles.schema());
    let settings = Settings { four_letter_words: vec!["*".to_owned()], ..Settings::default() };
    (TestServer::with(settings, MemoryState::default(), &[], authorizer, catalog.clone()), catalog)
}

/// Connects without a login.
fn stranger(server: &TestServer) -> Client {
    let mut client = Client::connect(server, 10_000, SessionCredentials::default());
    assert_eq!(client.receive(), ["connected timeout=10000"]);
    client
}

/// Connects with the certificate.
fn client(server: &TestServer) -> Client {
    let mut client = Client::with_certificate(server, CERTIFICATE);
    assert_eq!(client.receive(), ["connected timeout=10000"]);
    client
}

/// Sends a command and returns what the client receives.
fn send(client: &mut Client, command: &str) -> String {
    let (code, record) = request(command);
    client.request(code, &record);
    client.receive().join("; ")
}

/// Returns what the client receives until a line begins with `last`. Logins are checked in the background.
async fn received(client: &mut Client, last: &str) -> String {
    let mut lines = Vec::new();
    for _ in 0..1000 {
        lines.extend(client.receive());
        if lines.iter().any(|line| line.starts_with(last)) {
            return lines.join("; ");
        }
        runtime::time::sleep(Duration::from_millis(10)).await;
    }
    panic!("{lines:?}");
}

/// Begins a SASL exchange, and responds to the server's challenge.
fn log_in_with_sasl(client: &mut Client, password: &str) {
    client.request(opcode::SASL, &[0; 4]);
    let challenge = client.receive().remove(0);
    let nonce = &challenge.split("nonce=").nth(1).unwrap()[2..34];
    client.request(
        opcode::SASL,
        &text(&credentials::DigestService::ZOOKEEPER.respond(nonce, "client", password)),
    );
}

/// Sends every operation on a connection of its own. Returns the names of those that are answered with `error`.
fn refused(connect: impl Fn() -> Client, error: &str) -> Vec<&'static str> {
    let requests = lively();
    let is_refused = |code: i32| {
        let (_, record) = requests.iter().find(|(known, _)| *known == code).unwrap();
        let mut client = connect();
        client.request(code, record);
        client.receive().iter().any(|line| line.contains(&format!("error {error} ")))
    };
    let refused = OPERATIONS.iter().filter(|operation| is_refused(operation.code));
    refused.map(|operation| operation.name).collect()
}

#[test]
fn every_operation_needs_a_login() {
    let (server, catalog) = server_with(&[("/", &ALL)]);
    assert_eq!(refused(|| stranger(&server), "-124").len(), OPERATIONS.len());
    for command in ["ping", "13", "get /"] {
        let answer = send(&mut stranger(&server), command);
        assert!(answer.ends_with(": error -124 zxid=0; connection closed"), "{command}: {answer}");
    }
    assert_eq!(refused(|| client(&server), "-124"), [""; 0]);
    let mut former = client(&server);
    catalog.set_roles(AccessRules::default());
    assert_eq!(send(&mut former, "get /"), "1: error -124 zxid=0; connection closed", "the role was dropped");
}

#[test]
fn a_permission_opens_only_its_own_subtree() {
    let read_of_parts: &[(&str, &[Permission])] = &[("/a/b", &ALL), ("/zookeeper/quota", &ALL)];
    for grants in [&[][..], &[("/other", &ALL[..])], read_of_parts] {
        let (server, _) = server_with(grants);
        let refused = refused(|| client(&server), "-102");
        let allowed: Vec<_> = OPERATIONS
            .iter()
            .map(|operation| operation.name)
            .filter(|name| !refused.contains(name))
            .collect();
        assert_eq!(allowed, ["closeSession", "whoAmI"], "{grants:?}");
    }
    let (server, _) = server_with(&[("/", &ALL)]);
    assert_eq!(refused(|| client(&server), "-102"), [""; 0]);
}

#[test]
fn a_transaction_needs_a_permission_for_every_path() {
    let (server, _) = server_with(&[("/a", &[Permission::Write]), ("/b-", &ALL)]);
    let mut client = client(&server);
    for (command, is_allowed) in [
        ("create /a", true),
        ("create /a/n- mode=sequential", true),
        ("create /b- mode=sequential", false),
        ("create /b-", true),
        ("create /b-/n- mode=sequential", true),
        ("create /ab", false),
        ("get /a", false),
        ("get /b-", true),
        ("multi create /a/x; create /c", false),
        ("multi create /a/x; check /a", false),
        ("multi create /a/x; check /b-", true),
        ("multiread get /b-; get /a", false),
        ("setacl /a", true),
        ("setacl /", false),
    ] {
        let answer = send(&mut client, command);
        assert_eq!(!answer.contains("error -102"), is_allowed, "{command}: {answer}");
    }
    let deep = format!("exists /b-{}", "/x".repeat(500));
    assert!(send(&mut client, &deep).contains("error -8"), "the path has too many names");
}

#[test]
fn a_client_that_reconnects_gets_back_the_watches_that_it_may_still_have() {
    let (server, _) = server_with(&[("/a", &[Permission::Read])]);
    let mut client = client(&server);
    assert!(send(&mut client, "setwatches2 exist=/a/1,/b,/a/2 persistent=/b").starts_with("-8: ok"));
    assert_eq!(server.server_state().lock().watches.len(), 2);
    assert!(send(&mut client, "setwatches exist=/b").starts_with("-8: error -102"));
    assert!(send(&mut client, "setwatches").starts_with("-8: ok"));
}

#[test]
fn a_client_that_loses_a_permission_is_disconnected() {
    let (server, catalog) = server_with(&[("/a", &ALL), ("/b", &ALL)]);
    let (mut client, mut stranger) = (client(&server), stranger(&server));
    let change = |grants: &[(&str, &[Permission])]| {
        let before = catalog.schema();
        catalog.set_roles(rules(grants));
        for connection in server.service.connections.all() {
            connection.close_if(|login| has_lost(login, &before.access, &catalog.schema().access));
        }
    };
    change(&[("/a", &ALL), ("/b", &ALL), ("/c", &ALL)]);
    assert!(send(&mut client, "exists /c watch").contains("error -101"));
    change(&[("/a", &ALL), ("/b", &ALL)]);
    assert_eq!(client.receive(), ["connection closed"]);
    assert_eq!(stranger.receive(), [""; 0]);
}

#[test]
fn roles_log_in_with_a_password() {
    runtime::task::runtime(1).unwrap().block_on(async {
        let (server, catalog) = server_with(&[]);
        let mut access_rules = rules(&[("/a", &ALL)]);
        let role = Arc::make_mut(access_rules.roles.get_mut("client").unwrap());
        role.verifiers = credentials::password_verifiers("client", "secret", [7; 16]);
        catalog.set_roles(access_rules);

        let mut client = stranger(&server);
        log_in_with_sasl(&mut client, "secret");
        received(&mut client, "2: token \"rspauth=").await;
        assert!(send(&mut client, "create /a acl=31/sasl/client").starts_with("3: /a"));
        assert!(send(&mut client, "whoami").starts_with("4: ip/127.0.0.1,sasl/client"));

        let mut client = stranger(&server);
        log_in_with_sasl(&mut client, "Secret");
        let answer = received(&mut client, "connection closed").await;
        assert_eq!(answer, "2: error -115 zxid=0; connection closed");

        // Credentials of the scheme `digest`. The request after them waits until they are checked. The znode belongs to
        // the user who has logged in with SASL, so its access control list refuses this one.
        for (credentials, answer) in [("client:secret", "2: error -102 "), ("client:", "2: error -124 ")] {
            let mut client = stranger(&server);
            client.request(opcode::AUTH, &auth("digest", Some(&credentials)));
            let (code, record) = request("create /a/x");
            client.request(code, &record);
            received(&mut client, "-4: ok").await;
            client.feed();
            received(&mut client, answer).await;
        }
    });
}

#[test]
fn a_superuser_may_do_everything() {
    let (server, catalog) = server_with(&[]);
    let mut access_rules = rules(&[]);
    Arc::make_mut(access_rules.roles.get_mut("client").unwrap()).is_superuser = true;
    catalog.set_roles(access_rules);
    let mut client = client(&server);
    assert!(send(&mut client, "create /a acl=31/digest/u:h").starts_with("1: /a"));
    assert!(send(&mut client, "set /a").starts_with("2:  (c"), "access control lists do not apply");
}

#[test]
fn only_harmless_words_are_answered_without_a_login() {
    let (server, _) = server_with(&[("/", &ALL)]);
    for (word, answer) in [("ruok", "imok"), ("mntr", "mntr is not executed: You have not logged in.\n")] {
        let mut client = Client::silent(&server);
        client.send(word.as_bytes());
        assert_eq!(client.receive(), [format!("{answer:?}"), "connection closed".to_owned()]);
    }
}

#[test]
fn sasl_without_roles_ends_in_an_error() {
    runtime::task::runtime(1).unwrap().block_on(async {
        let server = TestServer::new(Settings::default());
        let mut client = stranger(&server);
        assert!(send(&mut client, "create /a acl=31/sasl/x").starts_with("1: error -114"));
        log_in_with_sasl(&mut client, "secret");
        let answer = received(&mut client, "connection closed").await;
        assert_eq!(answer, "3: error -115 zxid=0; connection closed");
    });
}

#[test]
fn a_dropped_user_loses_its_ephemeral_znodes_even_without_a_connection() {
    runtime::task::runtime(1).unwrap().block_on(async {
        let (server, catalog) = server_with(&[("/", &ALL)]);
        assert!(send(&mut client(&server), "create /lock mode=ephemeral").starts_with("1: /lock"));
        // Another user gets the same name.
        let mut access_rules = rules(&[("/", &ALL)]);
        Arc::make_mut(access_rules.roles.get_mut("client").unwrap()).id = RoleId(2);
        catalog.set_roles(access_rules);
        let mut successor = client(&server);
        assert!(send(&mut successor, "create /other mode=ephemeral").starts_with("1: /other"));
        let closing = close_sessions_of_revoked_users(server.service.clone());
        let deletion = async {
            while !send(&mut successor, "exists /lock").contains("error -101") {
                runtime::time::sleep(Duration::from_millis(20)).await;
            }
        };
        runtime::task::spawn(closing);
        runtime::time::timeout(Duration::from_secs(20), deletion).await.unwrap();
        assert_eq!(server.server_state().lock().replica.tree.ephemeral_len(), 1);
    });
}
