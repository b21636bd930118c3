//! Tests that web pages of others cannot use a node without logins through the browser of its user, and that a request
//! has one meaning only.

use std::{
    io::{Read, Write},
    net::{SocketAddr, TcpStream},
};

use crate::harness::{Server, ServerOptions, http};

/// Sends a request, and returns the status of the response.
fn send(address: SocketAddr, request: &str) -> u16 {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.write_all(request.as_bytes()).unwrap();
    let mut response = [0; 12];
    stream.read_exact(&mut response).unwrap();
    String::from_utf8_lossy(&response[9..]).parse().unwrap()
}

#[test]
fn a_foreign_website_gets_no_answers() {
    let names = ["--advertise", "etcd=db1.example.com:2379", "--advertise", "http=db1.example.com:7070"];
    let server = ServerOptions::new("web-pages").flags(&names).start();
    let websocket = "GET /v3/watch HTTP/1.1\r\nupgrade: websocket\r\nconnection: upgrade\r\n\
                     sec-websocket-version: 13\r\nsec-websocket-key: a\r\n";
    let put = "POST /v3/kv/put HTTP/1.1\r\ncontent-length: 14\r\n";
    let command = "POST /leaders/move HTTP/1.1\r\nx-holdfast-order: 1\r\ncontent-length: 0\r\n";
    for (address, request, body, status) in [
        (server.etcd(), put, r#"{"key":"YQ=="}"#, 200),
        (server.etcd(), websocket, "", 101),
        (server.etcd(), "GET /health HTTP/1.1\r\n", "", 200),
        (server.http(), "GET /nodes HTTP/1.1\r\n", "", 200),
        (server.http(), "GET /catalog HTTP/1.1\r\n", "", 200),
        (server.http(), "GET / HTTP/1.1\r\n", "", 200),
        (server.http(), "GET /data/etcd HTTP/1.1\r\n", "", 200),
        (server.http(), command, "", 200),
    ] {
        for (host, origin, is_own) in [
            (address.to_string(), None, true),
            ("localhost".to_owned(), None, true),
            ("DB1.example.com:2379".to_owned(), Some("http://DB1.example.com:2379"), true),
            // An attacker lets this name point at the node.
            ("evil.example:2379".to_owned(), Some("http://evil.example:2379"), false),
            ("evil.example".to_owned(), None, false),
            (address.to_string(), Some("http://evil.example"), false),
            (address.to_string(), Some("null"), false),
        ] {
            let origin = origin.map_or(String::new(), |origin| format!("origin: {origin}\r\n"));
            let request = format!("{request}host: {host}\r\n{origin}\r\n{body}");
            assert_eq!(send(address, &request), if is_own { status } else { 403 }, "{request}");
        }
    }
}

#[test]
fn an_unknown_host_name_gets_the_error_of_its_protocol_with_the_flag_that_allows_it() {
    let server = Server::start("web-names");
    for (protocol, form) in [("s3", "<Code>AccessDenied</Code>"), ("gcs", r#""reason":"forbidden""#)] {
        let mut stream = TcpStream::connect(server.address(protocol)).unwrap();
        stream.write_all(b"GET / HTTP/1.1\r\nhost: storage:9000\r\nconnection: close\r\n\r\n").unwrap();
        let response = std::io::read_to_string(stream).unwrap();
        let flag = format!("--advertise {protocol}=storage:9000");
        assert!(
            response.starts_with("HTTP/1.1 403") && response.contains(form) && response.contains(&flag),
            "{response}"
        );
    }
}

#[test]
fn commands_need_a_header_that_foreign_websites_may_not_send() {
    let server = Server::start("web-commands");
    for (headers, status) in [(&[("x-holdfast-order", "1")][..], 200), (&[], 403)] {
        assert_eq!(http::request(server.http(), "POST", "/leaders/move", headers).unwrap().0, status);
    }
}

#[test]
fn a_request_with_an_ambiguous_length_is_rejected() {
    let server = Server::start("lengths");
    for address in [server.http(), server.etcd()] {
        for length in ["1\r\ncontent-length: 2", "x", "-1", "1, 2", "+1"] {
            let request =
                format!("GET /health HTTP/1.1\r\nhost: localhost\r\ncontent-length: {length}\r\n\r\nab");
            assert_eq!(send(address, &request), 400, "{request}");
        }
    }
}
