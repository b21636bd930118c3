//! Tests that listeners disconnect revoked users. The name of each user is a number, which clients send to log in.

#![allow(clippy::unwrap_used)]

use std::{future::pending, net::Ipv4Addr};

use api::{AccessRules, Login, Role, Schema};
use bytes::{Buf, BytesMut};
use runtime::net::Listener;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::*;
use crate::{
    BoxFuture, CloseReason, ConnectionHandler, ConnectionLimits, HttpClient, HttpRequest, HttpResponse,
    HttpService, ListenerSetup, Outbox, ResponseBody, Shutdown, TlsPolicy,
    http_server::tests::connect_http2,
    serve::tests::{TestServer, is_closed, open_listener, run},
};

fn user(number: u64) -> Principal {
    let address = Ipv4Addr::LOCALHOST.into();
    Principal::User(Arc::new(Login {
        role: RoleId(number),
        name: number.to_string(),
        protocol: "test",
        address,
    }))
}

fn role(number: u64) -> Role {
    let (verifiers, member_of, grants) = Default::default();
    Role {
        id: RoleId(number),
        name: number.to_string(),
        is_superuser: false,
        can_login: true,
        verifiers,
        options: Default::default(),
        member_of,
        grants,
    }
}

#[derive(Clone, Default)]
struct Roles(Arc<Mutex<Arc<Schema>>>);

impl Roles {
    fn set(&self, roles: impl IntoIterator<Item = Role>) {
        let roles = roles.into_iter().map(|role| (role.name.clone(), Arc::new(role))).collect();
        let access = Arc::new(AccessRules { roles, ..AccessRules::default() });
        *self.0.lock() = Arc::new(Schema { access, ..Schema::default() });
    }

    /// Creates the users 1 to 4, and a listener for them.
    fn setup(&self, listener: Listener, shutdown: Shutdown) -> ListenerSetup {
        self.set((1..=4).map(role));
        let roles = self.clone();
        let authorizer = Arc::new(Authorizer::with_roles(move || roles.0.lock().clone()));
        ListenerSetup {
            authorizer,
            ..open_listener("test", listener, ConnectionLimits::default(), TlsPolicy::Off, shutdown)
        }
    }
}

/// Takes each byte as a login, and always has a request in flight.
struct Logins {
    outbox: Arc<Outbox>,
    principal: Option<Principal>,
}

impl ConnectionHandler for Logins {
    fn on_data(&mut self, input: &mut BytesMut) -> Result<(), CloseReason> {
        self.principal = Some(user(input.get_u8().into()));
        self.outbox.push(b"+");
        Ok(())
    }

    fn principal(&self) -> Option<Principal> {
        self.principal.clone()
    }

    fn on_revoked(&mut self) {
        self.outbox.push(b"-");
    }

    fn in_flight(&self) -> usize {
        1
    }
}

#[test]
fn only_the_connections_of_revoked_users_are_closed() {
    run(async {
        let roles = Roles::default();
        let server = TestServer::start(|listener, shutdown| {
            crate::serve(roles.setup(listener, shutdown), |context| {
                Box::new(Logins { outbox: context.outbox, principal: None })
            })
        })
        .await;
        let mut clients = Vec::new();
        for number in [1, 1, 2, 3, 4] {
            let mut client = server.connect().await;
            client.write_u8(number).await.unwrap();
            assert_eq!(client.read_u8().await.unwrap(), b'+');
            clients.push(client);
        }
        let mut other = clients.pop().unwrap();
        // User 1 is dropped, 2 is dropped and created again, and 3 may not log in.
        roles.set([Role { id: RoleId(5), ..role(2) }, Role { can_login: false, ..role(3) }, role(4)]);
        for client in &mut clients {
            assert_eq!(client.read_u8().await.unwrap(), b'-');
            assert!(is_closed(client).await);
        }
        // A second login counts too, even if it completes after its user was dropped.
        other.write_u8(1).await.unwrap();
        let mut answers = String::new();
        other.read_to_string(&mut answers).await.unwrap();
        assert_eq!(answers, "+-");
    });
}

/// Takes the path of a request as a login. Answers only user 4.
struct LongPolls;

impl HttpService for LongPolls {
    fn host_names(&self) -> &[String] {
        &[]
    }

    fn call(&self, client: Arc<HttpClient>, request: HttpRequest) -> BoxFuture<HttpResponse> {
        let number = request.uri().path()[1..].parse().unwrap();
        client.confirm_login(&user(number));
        Box::pin(async move {
            if number == 4 { HttpResponse::new(ResponseBody::empty()) } else { pending().await }
        })
    }
}

#[test]
fn waiting_http_requests_end_with_their_user() {
    run(async {
        let roles = Roles::default();
        let serve =
            |listener, shutdown| crate::serve_http(roles.setup(listener, shutdown), Arc::new(LongPolls));
        let server = TestServer::start(serve).await;
        let (mut http1, http2, other) =
            (server.connect().await, connect_http2(&server).await, connect_http2(&server).await);
        let is_answered = async |client: &h2::client::SendRequest<bytes::Bytes>, number: u64| {
            let request = http::Request::get(format!("http://localhost/{number}")).body(()).unwrap();
            client.clone().ready().await.unwrap().send_request(request, true).unwrap().0.await.is_ok()
        };
        assert!(is_answered(&http2, 4).await && is_answered(&other, 4).await);
        http1.write_all(b"GET /1 HTTP/1.1\r\nhost: localhost\r\n\r\n").await.unwrap();
        roles.set([role(4)]);
        assert!(!is_answered(&http2, 1).await);
        assert!(is_closed(&mut http1).await);
        assert!(is_answered(&other, 4).await);
    });
}

#[test]
fn a_listener_forgets_a_user_with_its_last_connection() {
    let listener = Arc::new(ListenerUsers::default());
    let [first, second] = [(); 2].map(|()| ConnectionUsers::new(listener.clone()));
    for (connection, number) in [(&first, 1), (&first, 2), (&second, 1), (&second, 1)] {
        connection.add(&user(number));
    }
    drop(first);
    assert_eq!(Vec::from_iter(listener.lock().keys().copied()), [RoleId(1)]);
    drop(second);
    assert!(listener.lock().is_empty());
}
