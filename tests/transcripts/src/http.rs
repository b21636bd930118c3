//! Sends the requests of transcripts over HTTP/1.1, and shows XML and JSON as fields.

use std::{io, net::SocketAddr};

use quick_xml::{Reader, events::Event};
use serde_json::Value;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};

use crate::{Term, TranscriptClient};

/// Sends each request on a new connection.
///
/// A request has a line with the method and the path or URL, lines with headers in lower case, and lines that form the body.
/// In the body, `\n` stands for CR LF.
#[derive(Default)]
pub struct HttpTranscriptClient;

impl TranscriptClient for HttpTranscriptClient {
    async fn exchange(&mut self, server: SocketAddr, request: &str) -> io::Result<Term> {
        let (server, bytes) = encode(server, request);
        let mut stream = BufReader::new(runtime::net::connect(server).await?);
        stream.get_mut().write_all(bytes.as_bytes()).await?;
        let mut head = String::new();
        // The answer `100 Continue` precedes the real one.
        while !head.ends_with("\r\n\r\n") || head.starts_with("HTTP/1.1 100") {
            if head.ends_with("\r\n\r\n") {
                head.clear();
            }
            if stream.read_line(&mut head).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
        let mut body = Vec::new();
        stream.read_to_end(&mut body).await?;
        Ok(decode(&head, body))
    }
}

fn encode(mut server: SocketAddr, request: &str) -> (SocketAddr, String) {
    let mut lines = request.lines().peekable();
    let (method, mut path) = lines.next().and_then(|line| line.split_once(' ')).expect("METHOD PATH");
    if let Some(url) = path.strip_prefix("http://") {
        let (host, rest) = url.split_at(url.find('/').expect("the URL has a path"));
        server.set_port(
            host.rsplit(':').next().and_then(|port| port.parse().ok()).expect("the URL has a port"),
        );
        path = rest;
    }
    let mut head = format!("{method} {path} HTTP/1.1\r\nhost: {server}\r\nconnection: close\r\n");
    let is_header = |line: &&str| line.starts_with(char::is_lowercase) && line.contains(": ");
    while let Some(header) = lines.next_if(is_header) {
        head.extend([header, "\r\n"]);
    }
    let body = String::from_iter(lines).replace("\\n", "\r\n");
    if !["\ncontent-length: ", "\ntransfer-encoding: "].iter().any(|name| head.contains(name)) {
        head += &format!("content-length: {}\r\n", body.len());
    }
    (server, format!("{head}\r\n{body}"))
}

fn decode(head: &str, body: Vec<u8>) -> Term {
    // The boundary is random, so a transcript must be able to keep it.
    let head = head.replace("; boundary=", "\r\nboundary: ");
    let mut headers = Vec::from_iter(head.lines().filter_map(|line| line.split_once(": ")));
    headers.sort_by_key(|(name, _)| name.to_lowercase());
    let headers = headers.into_iter().map(|(name, value)| (name.to_lowercase(), Term::word(value)));
    let mut fields =
        Vec::from_iter([("status".to_owned(), Term::word(&head[9..12]))].into_iter().chain(headers));
    let mut take =
        |wanted: &str| fields.extract_if(.., |(name, _)| name == wanted).last().map(|(_, value)| value);
    take("connection");
    take("date");
    let body = if take("transfer-encoding").is_some() { join_chunks(&body) } else { body };
    if body.is_empty() {
        return Term::Fields(fields);
    }
    assert!(take("content-length").is_none_or(|length| length.parsed::<usize>() == body.len()), "{head}");
    if body.starts_with(b"<?xml") {
        fields.extend_from_slice(of_xml(&mut Reader::from_reader(&body)).fields());
    } else if let (b'{' | b'[', Ok(json)) = (body[0], serde_json::from_slice(&body)) {
        fields.push(("json".to_owned(), of_json(json)));
    } else if let (Term::Word(text), true) = (Term::of_bytes(&body), body.contains(&b'\n')) {
        fields.extend(
            text.lines()
                .map(|line| ("line".to_owned(), Term::Fields(vec![("text".into(), Term::word(line))]))),
        );
    } else {
        fields.push(("body".to_owned(), Term::of_bytes(&body)));
    }
    Term::Fields(fields)
}

fn join_chunks(mut rest: &[u8]) -> Vec<u8> {
    let mut body = Vec::new();
    while let Some(end) = rest.iter().position(|byte| *byte == b'\r')
        && let Ok(size @ 1..) = usize::from_str_radix(&String::from_utf8_lossy(&rest[..end]), 16)
    {
        body.extend_from_slice(&rest[end + 2..][..size]);
        rest = &rest[end + size + 4..];
    }
    body
}

/// Reads the content of an element, without attributes.
fn of_xml(reader: &mut Reader<&[u8]>) -> Term {
    let lossy = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let mut fields = Vec::new();
    let mut text = String::new();
    loop {
        match reader.read_event().expect("the XML is well-formed") {
            Event::Start(tag) => fields.push((lossy(tag.name().0), of_xml(reader))),
            Event::Empty(tag) => fields.push((lossy(tag.name().0), Term::word(""))),
            Event::Text(part) => text += &lossy(&part),
            Event::GeneralRef(name) => text.extend(["&", &lossy(&name), ";"]),
            Event::End(_) | Event::Eof if !fields.is_empty() => return Term::Fields(fields),
            Event::End(_) | Event::Eof => {
                return Term::word(quick_xml::escape::unescape(&text).expect("known entities"));
            }
            _ => {}
        }
    }
}

/// Keeps the quotes of a string that would otherwise look like another type.
fn of_json(json: Value) -> Term {
    match json {
        Value::String(text) if text.parse::<Value>().is_err() => Term::Word(text),
        Value::Array(items) => Term::List(items.into_iter().map(of_json).collect()),
        Value::Object(mut fields) => {
            fields.sort_keys();
            Term::Fields(fields.into_iter().map(|(name, value)| (name, of_json(value))).collect())
        }
        other => Term::word(other),
    }
}
