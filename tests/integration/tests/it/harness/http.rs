//! A minimal HTTP client for the server's own pages, such as `/health`, `/ready` and `/metrics`.

use std::{
    io::{self, Read, Write},
    net::{SocketAddr, TcpStream},
    time::Duration,
};

use super::time_limit;

/// Time limit for each response of a running server.
const LIMIT: Duration = Duration::from_secs(5);

/// Requests `path` and returns the status and body of the response.
pub(crate) fn get(address: SocketAddr, path: &str) -> io::Result<(u16, String)> {
    request(address, "GET", path, &[])
}

/// Sends a request without a body, with additional headers. A header `host` among them replaces the usual one, because
/// the server uses the first. Returns the status and body of the response.
pub(crate) fn request(
    address: SocketAddr,
    method: &str,
    path: &str,
    headers: &[(&str, &str)],
) -> io::Result<(u16, String)> {
    request_with_body(address, (method, path), headers, "")
}

/// Sends JSON to `path`, and returns the status and body of the response.
pub(crate) fn post_json(address: SocketAddr, path: &str, json: &str) -> io::Result<(u16, String)> {
    let headers = [("content-type", "application/json"), ("content-length", &json.len().to_string())];
    request_with_body(address, ("POST", path), &headers, json)
}

/// Sends `body` with its length as the only additional header, and returns the status of the response.
pub(crate) fn send(address: SocketAddr, method: &str, path: &str, body: &str) -> io::Result<u16> {
    let headers = [("content-length", &*body.len().to_string())];
    request_with_body(address, (method, path), &headers, body).map(|(status, _)| status)
}

/// Works like [`request`], with a body. `headers` must contain its length.
pub(crate) fn request_with_body(
    address: SocketAddr,
    method_and_path: (&str, &str),
    headers: &[(&str, &str)],
    body: &str,
) -> io::Result<(u16, String)> {
    exchange(address, method_and_path, headers, body, time_limit(LIMIT))
}

/// Works like [`get`], but gives up soon, because the node may be paused. The caller asks again.
pub(crate) fn poll(address: SocketAddr, path: &str) -> io::Result<(u16, String)> {
    get_within(address, path, LIMIT)
}

/// Works like [`get`], but waits for the response as long as `limit` says.
pub(crate) fn get_within(address: SocketAddr, path: &str, limit: Duration) -> io::Result<(u16, String)> {
    exchange(address, ("GET", path), &[], "", limit)
}

fn exchange(
    address: SocketAddr,
    (method, path): (&str, &str),
    headers: &[(&str, &str)],
    body: &str,
    limit: Duration,
) -> io::Result<(u16, String)> {
    let mut stream = TcpStream::connect_timeout(&address, limit)?;
    stream.set_read_timeout(Some(limit))?;
    let headers: String = headers.iter().map(|(name, value)| format!("{name}: {value}\r\n")).collect();
    let head = format!("{method} {path} HTTP/1.1\r\n{headers}Host: {address}\r\nConnection: close\r\n\r\n");
    stream.write_all((head + body).as_bytes())?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer)?;
    let (head, body) = answer.split_once("\r\n\r\n").ok_or(io::ErrorKind::InvalidData)?;
    let status = head.split(' ').nth(1).and_then(|status| status.parse().ok());
    Ok((status.ok_or(io::ErrorKind::InvalidData)?, body.to_owned()))
}

/// Returns the value of a metric, summed over its labels.
pub(crate) fn metric(address: SocketAddr, name: &str) -> f64 {
    let (status, body) = get(address, "/metrics").unwrap();
    assert_eq!(status, 200, "{body}");
    let lines = body.lines().filter_map(|line| line.strip_prefix(name));
    let values = lines.filter(|rest| rest.starts_with([' ', '{'])).filter_map(|rest| rest.rsplit(' ').next());
    values.filter_map(|value| value.parse::<f64>().ok()).sum()
}
