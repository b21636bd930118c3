//! Tests logins with a schema in memory. Passwords are hashed as on a real node.

#![allow(clippy::unwrap_used)]

use std::{
    collections::BTreeMap,
    net::Ipv4Addr,
    task::{Context, Waker},
};

use api::{AccessObserver, AccessRules, Permission, ResourceName, SchemaChange};
use runtime::sync::Mutex;

use super::*;

/// An authenticator whose roles can be replaced, and the logins that its observer has seen.
struct TestNode {
    authenticator: Arc<Authenticator>,
    schema: Arc<Mutex<Arc<Schema>>>,
    logins: Arc<ObservedLogins>,
}

#[derive(Default)]
struct ObservedLogins(Mutex<Vec<(String, bool)>>);

impl AccessObserver for ObservedLogins {
    fn on_login(&self, login: &Login, is_accepted: bool) {
        self.0.lock().push((login.name.clone(), is_accepted));
    }

    fn on_refused(&self, _: &Principal, _: Permission, _: &ResourceName) {}

    fn on_change(&self, _: &Principal, _: &SchemaChange) {}

    fn on_other_change(&self, _: &Principal, _: &str) {}
}

impl TestNode {
    fn new(roles: Vec<Role>) -> TestNode {
        let schema: Arc<Mutex<Arc<Schema>>> = Arc::default();
        let logins = Arc::new(ObservedLogins::default());
        let current = {
            let schema = schema.clone();
            move || schema.lock().clone()
        };
        let authorizer = Arc::new(Authorizer::with_roles(current.clone()));
        authorizer.set_observer(logins.clone());
        let (clock, entropy) = (Clock::simulated(0), Entropy::seeded(1));
        let authenticator = Authenticator::with_schema(authorizer, current, clock, &entropy);
        let node = TestNode { authenticator, schema, logins };
        node.set_roles(roles);
        node
    }

    fn set_roles(&self, roles: Vec<Role>) {
        let roles = roles.into_iter().map(|role| (role.name.clone(), Arc::new(role))).collect();
        let mut schema = self.schema.lock();
        let epoch = schema.epoch + 1;
        *schema = Arc::new(Schema {
            epoch,
            access: Arc::new(AccessRules { roles, ..AccessRules::default() }),
            ..Schema::default()
        });
    }

    async fn log_in(&self, name: &str, password: &str) -> Result<Principal, LoginRefused> {
        self.authenticator.log_in(ORIGIN, name, password.as_bytes()).await
    }

    /// Returns the logins that the observer has seen since the last call.
    fn take_logins(&self) -> Vec<(String, bool)> {
        std::mem::take(&mut *self.logins.0.lock())
    }
}

const ORIGIN: ClientOrigin = ClientOrigin { protocol: "test", address: IpAddr::V4(Ipv4Addr::LOCALHOST) };

fn role(name: &str, verifiers: BTreeMap<String, String>) -> Role {
    Role {
        id: RoleId(7),
        name: name.to_owned(),
        is_superuser: false,
        can_login: true,
        verifiers,
        member_of: Default::default(),
        options: Default::default(),
        grants: Default::default(),
    }
}

fn with_password(name: &str, password: &str) -> Role {
    role(name, credentials::password_verifiers(name, password, [7; 16]))
}

fn user(name: &str) -> Principal {
    let ClientOrigin { protocol, address } = ORIGIN;
    Principal::User(Arc::new(Login { role: RoleId(7), name: name.to_owned(), protocol, address }))
}

fn run(test: impl Future<Output = ()>) {
    runtime::task::runtime(2).unwrap().block_on(test);
}

#[test]
fn only_the_right_password_logs_in_and_each_attempt_is_reported() {
    run(async {
        let locked = Role { can_login: false, ..with_password("eve", "secret") };
        let node = TestNode::new(vec![with_password("ann", "secret"), locked, role("ben", BTreeMap::new())]);
        assert_eq!(node.log_in("ann", "secret").await, Ok(user("ann")));
        for (name, password) in [("ann", "Secret"), ("eve", "secret"), ("ben", ""), ("nobody", "secret")] {
            assert_eq!(node.log_in(name, password).await, Err(LoginRefused), "{name}");
        }
        let expected = [("ann", true), ("ann", false), ("eve", false), ("ben", false), ("nobody", false)];
        assert_eq!(node.take_logins(), expected.map(|(name, is_accepted)| (name.to_owned(), is_accepted)));
    });
}

#[test]
fn a_password_is_checked_once_until_it_changes() {
    run(async {
        let node = TestNode::new(vec![with_password("ann", "secret")]);
        assert_eq!(node.log_in("ann", "secret").await, Ok(user("ann")));
        let permits = &node.authenticator.check_permits;
        let all = permits.acquire_many(permits.available_permits() as u32).await.unwrap();
        assert_eq!(node.log_in("ann", "secret").await, Ok(user("ann")), "no check was necessary");

        node.set_roles(vec![with_password("ann", "changed")]);
        let soon = Duration::from_millis(20);
        assert!(time::timeout(soon, node.log_in("ann", "secret")).await.is_none(), "a check is necessary");
        drop(all);
        assert_eq!(node.log_in("ann", "secret").await, Err(LoginRefused));
        assert_eq!(node.log_in("ann", "changed").await, Ok(user("ann")));
    });
}

#[test]
fn a_login_waits_for_at_most_one_new_password() {
    run(async {
        let node = TestNode::new(vec![with_password("ann", "secret")]);
        let permits = &node.authenticator.check_permits;
        let all = permits.acquire_many(permits.available_permits() as u32).await.unwrap();
        let hash = |_| Box::pin(node.authenticator.hash_password("ben", "secret", [1; 16]));
        let mut hashes: Vec<_> = (0..=CHECKS_MAX).map(hash).collect();
        let mut context = Context::from_waker(Waker::noop());
        assert!(hashes.iter_mut().all(|hash| hash.as_mut().poll(&mut context).is_pending()));
        drop(all);
        // The first one may now have the only permit. The others wait as long as nobody polls them.
        drop(hashes.remove(0));
        let login = time::timeout(Duration::from_secs(60), node.log_in("ann", "secret")).await;
        assert_eq!(login, Some(Ok(user("ann"))));
    });
}

#[test]
fn tokens_belong_to_roles_or_to_the_operator() {
    run(async {
        let token = credentials::new_token([1; 32]);
        let verifiers = BTreeMap::from([(TOKEN.to_owned(), credentials::token_verifier(&token))]);
        let node = TestNode::new(vec![role("ann", BTreeMap::new()), role("ben", verifiers)]);
        let operator_token = credentials::new_token([2; 32]);
        node.authenticator.set_operator_token(operator_token.clone());
        let log_in = |token| node.authenticator.log_in_with_token(ORIGIN, token);
        assert_eq!(log_in(&token).await, Ok(user("ben")));
        assert_eq!(log_in(&operator_token).await, Ok(Principal::Node));
        assert_eq!(log_in("").await, Err(LoginRefused));
        let expected = [("ben", true), (OPERATOR, true), ("", false)];
        assert_eq!(node.take_logins(), expected.map(|(name, is_accepted)| (name.to_owned(), is_accepted)));
    });
}

#[test]
fn a_session_token_is_valid_while_it_is_used_and_the_password_remains() {
    run(async {
        let node = TestNode::new(vec![with_password("ann", "secret")]);
        let issue = |password: &'static [u8]| node.authenticator.issue_session_token(ORIGIN, "ann", password);
        assert_eq!(issue(b"Secret").await, Err(LoginRefused));
        let token = issue(b"secret").await.unwrap();
        assert_eq!(node.take_logins().len(), 2);

        let log_in = || node.authenticator.log_in_with_session_token(ORIGIN, &token);
        let locked = Role { can_login: false, ..with_password("ann", "secret") };
        for (current, is_valid) in [
            (with_password("ann", "secret"), true),
            (with_password("ann", "changed"), false),
            (with_password("ben", "secret"), false),
            (role("ann", BTreeMap::new()), false),
            (locked, false),
        ] {
            node.set_roles(vec![current]);
            assert_eq!(log_in(), if is_valid { Ok(user("ann")) } else { Err(LoginRefused) });
        }
        node.set_roles(vec![with_password("ann", "secret")]);
        for (unused_s, is_valid) in [(SESSION_S - 1, true), (SESSION_S - 1, true), (SESSION_S, false)] {
            node.authenticator.clock.advance(Duration::from_secs(unused_s));
            assert_eq!(log_in(), if is_valid { Ok(user("ann")) } else { Err(LoginRefused) });
        }
        // A role without a password has no verifier, and so nobody can issue tokens for it.
        node.set_roles(vec![role("ann", BTreeMap::new())]);
        let forged = SessionToken::issue("ann", u64::MAX, "").encode();
        assert_eq!(node.authenticator.log_in_with_session_token(ORIGIN, &forged), Err(LoginRefused));
        assert!(node.take_logins().is_empty(), "a token only continues a login");
    });
}

#[test]
fn digest_md5_logins_use_the_key_of_the_role() {
    run(async {
        let node = TestNode::new(vec![with_password("ann", "secret")]);
        let log_in = |name, password| {
            let verifier = &credentials::password_verifiers("ann", password, [1; 16])[DIGEST_MD5];
            let expected = credentials::digest_md5_key(verifier);
            node.authenticator.log_in_with_digest_md5(ORIGIN, name, move |key| Some(*key) == expected)
        };
        assert_eq!(log_in("ann", "secret").await, Ok(user("ann")));
        assert_eq!(log_in("ann", "Secret").await, Err(LoginRefused));
        let any_key = node.authenticator.log_in_with_digest_md5(ORIGIN, "nobody", |_| true);
        assert_eq!(any_key.await, Err(LoginRefused));
    });
}

#[test]
fn a_certificate_belongs_to_the_role_with_its_subject() {
    let with_certificate =
        |name| role(name, BTreeMap::from([(CERTIFICATE.to_owned(), "CN=ann,O=Example".to_owned())]));
    let node = TestNode::new(vec![with_certificate("ann")]);
    let log_in = |subject| node.authenticator.log_in_with_certificate(ORIGIN, subject);
    assert_eq!(log_in("CN=ann,O=Example"), Some(user("ann")));
    assert_eq!([log_in("CN=ann"), log_in("")], [None, None]);
    for other in [with_certificate("aaa"), Role { can_login: false, ..with_certificate("eve") }] {
        node.set_roles(vec![with_certificate("ann"), other]);
        assert_eq!(log_in("CN=ann,O=Example"), None, "the certificate belongs to two roles");
    }
}
