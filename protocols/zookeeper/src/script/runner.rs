//! Runs scripts on a server and records what every client receives. The recordings of two servers, or of two runs on
//! the same server, can then be compared line by line.
//!
//! A script is a list of blocks. In a block with one client, the client sends all its commands. Then it receives all
//! pending events and the responses. In a block with several clients, all clients send their commands before any
//! response is read. So the server executes the commands concurrently, in an order of its choice. The clients in such a
//! block must use different znodes. Their responses are then the same in every run, except for the zxids, which are
//! normalized:
//!
//! - A write is shown with the zxid that it would have if the clients had run one after the other.
//! - The zxids of all writes in the block must be consecutive, and must directly follow those of the previous block.
//! - The header of a read may have any zxid from the client's last write to the end of the block.
//!
//! Other values are normalized in every block:
//!
//! - A time is shown as 0 if all Stats contain the same time for the same zxid.
//! - A session id is shown as the number of the session.
//! - Lists without a defined order are sorted, and so are the watch events of a closed session.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write,
    io,
};

use super::{
    client::{MessageKind, ReceivedMessage, ScriptClient, SessionCredentials},
    replies::ReplyNames,
    requests::request,
};
use crate::wire::{Frame, LENGTH_BYTES, frame, request::opcode};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientCommands {
    /// The client's name.
    pub who: String,
    /// Either a single command for the connection, or a list of requests ([`super::requests`]). The commands for the
    /// connection are `connects TIMEOUT [as CLIENT [wrong-password|from-the-future]]` and `vanishes`. In requests,
    /// `zxid=seen` stands for the highest zxid that the client has seen. If the last word is `ends`, the server must
    /// close the connection after the responses.
    pub commands: Vec<String>,
}

/// Commands of one or more clients, which are all sent before any response is read.
pub type ScriptBlock = Vec<ClientCommands>;

/// A block with the messages that its clients have received.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlayedBlock {
    /// The clients' commands.
    pub block: ScriptBlock,
    /// The messages, each with the client's name: `c0< 1: /a zxid=3`.
    pub output: Vec<String>,
}

/// Connects clients to a server.
pub trait ScriptTransport {
    /// Opens a new connection for the client `name` and closes the client's old connection. `session_owner` is the
    /// client whose session the new connection will resume.
    ///
    /// # Errors
    /// If the connection cannot be opened.
    fn connect(&mut self, name: &str, session_owner: Option<&str>) -> io::Result<()>;
    /// If there are several servers, waits until all of them have applied every write. Called before each block.
    ///
    /// # Errors
    /// If a server does not respond.
    fn settle(&mut self) -> io::Result<()> {
        Ok(())
    }
    /// Closes the client's connection.
    fn leave(&mut self, name: &str);
    /// Sends bytes on the client's connection.
    ///
    /// # Errors
    /// If the connection is closed.
    fn send(&mut self, name: &str, bytes: &[u8]) -> io::Result<()>;
    /// Waits for bytes on the client's connection and appends them to `buffer`. Returns `false` if the server has
    /// closed the connection.
    ///
    /// # Errors
    /// If no bytes arrive and the connection stays open.
    fn receive(&mut self, name: &str, buffer: &mut Vec<u8>) -> io::Result<bool>;
}

/// Maximum size of a message. A larger length means that the message is corrupt.
const MESSAGE_BYTES: usize = 16 << 20;

/// Runs scripts on one server.
pub struct ScriptRunner<W> {
    wire: W,
    clients: BTreeMap<String, Client>,
    number_names: NumberNames,
}

#[derive(Default)]
struct Client {
    script_client: ScriptClient,
    /// Bytes of an incomplete message.
    input: Vec<u8>,
    open: bool,
    /// `true` if the script expects the server to close the connection.
    ends: bool,
    /// `true` if the server has closed the connection and this was not recorded yet.
    untold_end: bool,
}

/// Normalizes the numbers of a run.
#[derive(Default)]
struct NumberNames {
    /// The last zxid before the script. All later zxids are shown relative to this zxid, so the script's first
    /// transaction has zxid 1.
    origin: i64,
    /// The zxid of the last transaction.
    last: i64,
    /// The normalized zxids of concurrent writes, where they differ from the real ones.
    renamed: BTreeMap<i64, i64>,
    /// The time of each transaction, by zxid.
    times_ms: BTreeMap<i64, i64>,
    /// The number of each session, by session id. Sessions are numbered from 0 in the order of their creation.
    sessions: BTreeMap<i64, usize>,
    /// The zxids of the transactions that closed a session.
    closes: BTreeSet<i64>,
}

/// The `ephemeralOwner` of a container.
const CONTAINER: i64 = i64::MIN;
/// The first byte of the `ephemeralOwner` of a znode with a time to live. The last five bytes are the time to live.
const TTL_TOP: u8 = 0xff;

impl ReplyNames for NumberNames {
    fn zxid(&self, zxid: i64) -> i64 {
        self.relative(self.name(zxid))
    }

    fn time(&mut self, zxid: i64, time_ms: i64) -> i64 {
        time_ms - *self.times_ms.entry(zxid).or_insert(time_ms)
    }

    fn owner(&self, owner: i64) -> String {
        match (owner, self.sessions.get(&owner)) {
            (0, _) => "false".to_owned(),
            (_, Some(number)) => format!("s{number}"),
            (CONTAINER, _) => "container".to_owned(),
            _ if owner.to_be_bytes()[0] == TTL_TOP => format!("ttl:{}", owner & 0xff_ffff_ffff),
            _ => format!("unknown:{owner:x}"),
        }
    }

    fn sorts(&self) -> bool {
        true
    }
}

impl NumberNames {
    fn name(&self, zxid: i64) -> i64 {
        self.renamed.get(&zxid).copied().unwrap_or(zxid)
    }

    fn relative(&self, zxid: i64) -> i64 {
        if zxid > self.origin { zxid - self.origin } else { zxid }
    }

    /// Determines the normalized zxids of a block from the received messages. `together` means that the block has
    /// several clients. Returns a description of the error if the zxids of the writes are not consecutive.
    fn normalize_zxids(&mut self, received: &[(&Client, Vec<Vec<u8>>)], together: bool) -> Option<String> {
        let (base, mut next, mut zxids) = (self.last, self.last, Vec::new());
        for (client, messages) in received.iter().filter(|(client, _)| client.script_client.is_connected()) {
            let headers = messages.iter().filter_map(|body| ScriptClient::header(body).ok());
            let replies = headers.filter(|(xid, _)| *xid != EVENT);
            for (code, (_, zxid)) in client.script_client.in_flight().zip(replies) {
                if code == opcode::CLOSE_SESSION {
                    self.closes.insert(zxid);
                }
                if !together {
                    self.last = self.last.max(zxid);
                } else if is_transaction(code) {
                    next += 1;
                    zxids.push(zxid);
                    if zxid != next {
                        self.renamed.insert(zxid, next);
                    }
                }
            }
        }
        if !together {
            return None;
        }
        self.last = next;
        zxids.sort_unstable();
        let is_consecutive = zxids.iter().copied().eq(base + 1..=next);
        (!is_consecutive).then(|| format!("the zxids after {base} are not consecutive: {zxids:?}"))
    }
}

const EVENT: i32 = -1;

/// Returns `true` for requests that take a zxid, even if they fail.
fn is_transaction(code: i32) -> bool {
    matches!(
        code,
        opcode::CREATE
            | opcode::CREATE2
            | opcode::CREATE_CONTAINER
            | opcode::CREATE_TTL
            | opcode::DELETE
            | opcode::SET_DATA
            | opcode::SET_ACL
            | opcode::MULTI
            | opcode::CLOSE_SESSION
    )
}

impl<W: ScriptTransport> ScriptRunner<W> {
    /// Creates a runner for a fresh server, whose last zxid is `origin`.
    pub fn new(wire: W, origin: i64) -> ScriptRunner<W> {
        ScriptRunner {
            wire,
            clients: BTreeMap::new(),
            number_names: NumberNames { origin, last: origin, ..NumberNames::default() },
        }
    }

    /// Returns the transport.
    pub fn wire(&mut self) -> &mut W {
        &mut self.wire
    }

    /// Runs a block and returns the received messages as lines. Clients without a connection are skipped.
    ///
    /// # Errors
    /// If the server cannot be reached or does not respond.
    pub fn play(&mut self, block: &[ClientCommands]) -> io::Result<Vec<String>> {
        self.wire.settle()?;
        for part in block {
            self.send_commands(part).map_err(|error| with_name(&part.who, &error))?;
        }
        let mut received = Vec::new();
        for part in block {
            if let Some(client) = self.clients.get_mut(&part.who) {
                let messages = receive_messages(&mut self.wire, &part.who, client);
                received.push((part.who.as_str(), messages.map_err(|error| with_name(&part.who, &error))?));
            }
        }
        Ok(self.format_messages(received, block.len() > 1))
    }

    fn send_commands(&mut self, client_commands: &ClientCommands) -> io::Result<()> {
        let name = client_commands.who.as_str();
        let words: Vec<&str> =
            client_commands.commands.first().map_or("", |first| first).split(' ').collect();
        match words[..] {
            ["vanishes"] => {
                self.wire.leave(name);
                if let Some(client) = self.clients.get_mut(name) {
                    client.open = false;
                }
                Ok(())
            }
            ["connects", timeout_ms, ref rest @ ..] => {
                let of = rest.get(1).copied();
                let other = of.and_then(|other| self.clients.get(other));
                let mut credentials = other
                    .map_or(SessionCredentials::default(), |other| other.script_client.session_credentials);
                match rest.last() {
                    Some(&"wrong-password") => credentials.password = [1; 16],
                    Some(&"from-the-future") => credentials.last_zxid = i64::MAX,
                    _ => {}
                }
                let script_client = ScriptClient::new(credentials);
                self.wire.connect(name, of)?;
                self.wire
                    .send(name, &script_client.connect(timeout_ms.parse().map_err(io::Error::other)?))?;
                self.clients
                    .insert(name.to_owned(), Client { script_client, open: true, ..Client::default() });
                Ok(())
            }
            _ => {
                let Some(client) = self.clients.get_mut(name).filter(|client| client.open) else {
                    return Ok(());
                };
                let mut bytes = Vec::new();
                client.ends =
                    client_commands.commands.last().is_some_and(|last| last == "ends" || last == "close");
                for command in client_commands.commands.iter().filter(|command| *command != "ends") {
                    let seen = format!("zxid={}", client.script_client.session_credentials.last_zxid);
                    let (code, record) = request(&command.replace("zxid=seen", &seen));
                    bytes.extend_from_slice(&client.script_client.request(code, &record));
                }
                self.wire.send(name, &bytes)
            }
        }
    }

    fn format_messages(&mut self, received: Vec<(&str, Vec<Vec<u8>>)>, together: bool) -> Vec<String> {
        let clients = &self.clients;
        let all_messages: Vec<_> =
            received.iter().map(|(name, messages)| (&clients[*name], messages.clone())).collect();
        let base = self.number_names.last;
        let mut output: Vec<String> =
            self.number_names.normalize_zxids(&all_messages, together).into_iter().collect();
        for (name, messages) in received {
            let client = self.clients.get_mut(name).expect("messages come only from existing clients");
            // The zxid of the client's last write: the real one and the normalized one.
            let mut last_write = (client.script_client.session_credentials.last_zxid.max(base), base);
            let mut lines: Vec<(Option<i64>, String)> = Vec::new();
            for body in messages {
                let is_new = client.script_client.session_credentials.session == 0;
                let message = match client.script_client.receive(&body, &mut self.number_names) {
                    Ok(message) => message,
                    Err(why) => {
                        lines.push((None, format!("malformed message, {}: {body:02x?}", why.0)));
                        continue;
                    }
                };
                if message.kind == MessageKind::Connect
                    && is_new
                    && client.script_client.session_credentials.session != 0
                {
                    let number = self.number_names.sessions.len();
                    self.number_names
                        .sessions
                        .insert(client.script_client.session_credentials.session, number);
                    self.number_names.last += 1;
                }
                let event = (message.kind == MessageKind::Event).then_some(message.zxid);
                lines.push((event, format_message(&self.number_names, &mut last_write, &message, together)));
            }
            for run in lines.chunk_by_mut(|a, b| a.0.is_some() && a.0 == b.0) {
                if run[0].0.is_some_and(|zxid| self.number_names.closes.contains(&zxid)) {
                    run.sort();
                }
            }
            if std::mem::take(&mut client.untold_end) {
                lines.push((None, "connection closed".to_owned()));
            }
            output.extend(lines.into_iter().map(|(_, line)| format!("{name}< {line}")));
        }
        output
    }
}

/// Formats a message as a line. The module documentation explains the zxids of concurrent requests.
fn format_message(
    number_names: &NumberNames,
    last_write: &mut (i64, i64),
    received_message: &ReceivedMessage,
    together: bool,
) -> String {
    let text = &received_message.text;
    match received_message.kind {
        MessageKind::Connect => text.clone(),
        MessageKind::Reply(code) if together && !is_transaction(code) => {
            let is_between = (last_write.0..=number_names.last).contains(&received_message.zxid);
            let mark = if is_between { "" } else { "?" };
            format!("{text} zxid>={}{mark}", number_names.relative(last_write.1))
        }
        // No requests are concurrent, so the last zxid is the same on every server.
        MessageKind::Reply(_) if !together => {
            format!("{text} zxid={}", number_names.relative(received_message.zxid))
        }
        _ => {
            let name = number_names.name(received_message.zxid);
            if matches!(received_message.kind, MessageKind::Reply(_)) {
                *last_write = (received_message.zxid, name);
            }
            format!("{text} zxid={}", number_names.relative(name))
        }
    }
}

/// Receives messages until all expected ones have arrived or the server has closed the connection.
fn receive_messages<W: ScriptTransport>(
    wire: &mut W,
    name: &str,
    client: &mut Client,
) -> io::Result<Vec<Vec<u8>>> {
    let mut messages = Vec::new();
    let mut missing = if client.open { client.script_client.waits_for() } else { 0 };
    let mut ends = client.ends && missing == 0;
    let mut is_connecting = !client.script_client.is_connected();
    while client.open && (missing > 0 || ends) {
        client.open = wire.receive(name, &mut client.input)?;
        client.untold_end = !client.open;
        let mut at = 0;
        loop {
            match frame(&client.input[at..], MESSAGE_BYTES) {
                Frame::Whole(body) => {
                    at += LENGTH_BYTES + body.len();
                    let is_event = !is_connecting && body.starts_with(&EVENT.to_be_bytes());
                    missing = missing.saturating_sub(usize::from(!is_event));
                    // A connect response with a timeout of 0 means that the session does not exist any more. The server
                    // closes the connection after it.
                    ends |= is_connecting && body.get(4..8) == Some(&[0; 4]);
                    is_connecting = false;
                    messages.push(body.to_vec());
                }
                Frame::Unfinished => break,
                Frame::Unreasonable => {
                    return Err(io::Error::other("the length of a message is negative or above the limit"));
                }
            }
        }
        client.input.drain(..at);
        // The server must also close the connection if the script says so.
        ends |= client.ends && missing == 0;
    }
    Ok(messages)
}

fn with_name(name: &str, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{name}: {error}"))
}

/// Formats blocks as text: `c0> command` for a command, `c0< line` for a received message, and an empty line after each
/// block.
pub fn print(blocks: &[PlayedBlock]) -> String {
    let mut text = String::new();
    for block in blocks {
        for part in &block.block {
            for command in &part.commands {
                writeln!(text, "{}> {command}", part.who).expect("writing to a string does not fail");
            }
        }
        for line in &block.output {
            text.push_str(line);
            text.push('\n');
        }
        text.push('\n');
    }
    text
}

/// Parses blocks from text. Lines that begin with `#` are comments.
pub fn parse(text: &str) -> Vec<PlayedBlock> {
    let mut blocks = Vec::new();
    let mut played_block = PlayedBlock { block: Vec::new(), output: Vec::new() };
    for line in text.lines().filter(|line| !line.starts_with('#')).chain([""]) {
        if line.is_empty() {
            if !played_block.block.is_empty() {
                blocks.push(std::mem::replace(
                    &mut played_block,
                    PlayedBlock { block: Vec::new(), output: Vec::new() },
                ));
            }
        } else if let Some((name, command)) = line.split_once("> ").filter(|(name, _)| !name.contains(' ')) {
            match played_block.block.last_mut().filter(|part| part.who == name) {
                Some(part) => part.commands.push(command.to_owned()),
                None => played_block
                    .block
                    .push(ClientCommands { who: name.to_owned(), commands: vec![command.to_owned()] }),
            }
        } else {
            played_block.output.push(line.to_owned());
        }
    }
    blocks
}
