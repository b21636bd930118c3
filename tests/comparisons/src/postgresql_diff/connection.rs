//! Sends statements through PostgreSQL's protocol, and returns the answers in the form that scripts have.
//!
//! The driver `tokio-postgres` cannot do this: for a simple query, it hides the command tag and the column types.

use std::{collections::BTreeMap, fmt, net::SocketAddr, time::Duration};

use bench::BenchResult;
use bytes::{Buf, BufMut, Bytes};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, BufReader},
    net::TcpStream,
};

use super::parameters::Parameter;

/// Maximum time for an answer.
const TIMEOUT: Duration = Duration::from_secs(60);
/// Maximum number of lines of an answer that are printed.
const SHOWN_LINES: usize = 60;

/// A server's answer to the last statement of a query.
#[derive(Default)]
pub(super) struct Answer {
    /// `ERROR` with the SQLSTATE, or the command tag, or the columns followed by the rows.
    pub(super) lines: Vec<String>,
    /// The message of an error. Messages are not compared.
    pub(super) message: String,
}

impl Answer {
    /// Returns the SQLSTATE of an error.
    pub(super) fn state(&self) -> Option<&str> {
        self.lines.first()?.strip_prefix("ERROR ")
    }
}

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} {}", &self.lines[..self.lines.len().min(SHOWN_LINES)], self.message)?;
        if self.lines.len() > SHOWN_LINES { write!(f, "({} lines)", self.lines.len()) } else { Ok(()) }
    }
}

pub(super) struct Connection {
    stream: BufReader<TcpStream>,
    database: String,
    /// Names of the built-in types, by their OID. Scripts call all other types `enum`.
    type_names: BTreeMap<u32, String>,
    /// The status in the last `ReadyForQuery`.
    transaction_status: u8,
}

impl Connection {
    /// Creates a database, and connects to it.
    pub(super) async fn to_new_database(address: SocketAddr, database: &str) -> BenchResult<Connection> {
        Connection::open(address, "postgres").await?.require(&format!("CREATE DATABASE {database}")).await?;
        let mut connection = Connection::open(address, database).await?;
        for row in connection.require("SELECT oid, typname FROM pg_type").await?.lines.iter().skip(1) {
            let (oid, name) = row.split_once('|').ok_or("a row of pg_type is invalid")?;
            connection.type_names.insert(oid.parse()?, name.to_owned());
        }
        Ok(connection)
    }

    /// Closes the connection, and drops its database.
    pub(super) async fn drop_database(self) -> BenchResult<()> {
        let address = self.stream.get_ref().peer_addr()?;
        drop(self.stream);
        let mut other = Connection::open(address, "postgres").await?;
        other.require(&format!("DROP DATABASE {} WITH (FORCE)", self.database)).await.map(drop)
    }

    pub(super) async fn open(address: SocketAddr, database: &str) -> BenchResult<Connection> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        let (stream, type_names) = (BufReader::new(stream), BTreeMap::new());
        let mut connection =
            Connection { stream, database: database.to_owned(), type_names, transaction_status: b'I' };
        // The first four bytes are the version of the protocol, 3.0.
        connection.send(b"", &format!("\0\x03\0\0user\0postgres\0database\0{database}\0")).await?;
        connection.answer(true).await?;
        Ok(connection)
    }

    pub(super) fn is_in_transaction(&self) -> bool {
        self.transaction_status != b'I'
    }

    pub(super) fn is_in_failed_transaction(&self) -> bool {
        self.transaction_status == b'E'
    }

    /// Returns the answer to a query. Its rows are sorted unless the query contains `ORDER BY`.
    pub(super) async fn execute(&mut self, query: &str) -> BenchResult<Answer> {
        self.send(b"Q", query).await?;
        self.answer_to(query).await
    }

    /// Returns the answer to a statement of the extended protocol. If `repeats`, an execution with other values precedes.
    pub(super) async fn execute_extended(
        &mut self,
        statement: &str,
        parameters: &[Parameter],
        repeats: bool,
    ) -> BenchResult<Answer> {
        let count = u16::try_from(parameters.len())?;
        let mut parse = format!("\0{statement}\0").into_bytes();
        parse.put_u16(count);
        parameters.iter().for_each(|parameter| parse.put_u32(parameter.type_oid));
        let mut messages = message(b"P", &parse)?;
        for is_earlier in [true, false].into_iter().skip(usize::from(!repeats)) {
            // The portal and the statement have no names. No formats are listed, so all values are texts.
            let mut bind = vec![0; 4];
            bind.put_u16(count);
            for Parameter { value, earlier_value, .. } in parameters {
                let value = if is_earlier { earlier_value } else { value };
                bind.put_u32(u32::try_from(value.len())?);
                bind.put_slice(value.as_bytes());
            }
            bind.put_u16(0);
            messages
                .extend([message(b"B", &bind)?, message(b"D", b"P\0")?, message(b"E", &[0; 5])?].concat());
        }
        messages.extend(message(b"S", &[])?);
        self.stream.write_all(&messages).await?;
        self.answer_to(statement).await
    }

    async fn answer_to(&mut self, query: &str) -> BenchResult<Answer> {
        tokio::time::timeout(TIMEOUT, self.answer(query.to_uppercase().contains("ORDER BY"))).await?
    }

    /// Executes a query that must succeed.
    pub(super) async fn require(&mut self, query: &str) -> BenchResult<Answer> {
        let answer = self.execute(query).await?;
        if answer.state().is_some() { Err(format!("{query}: {answer}").into()) } else { Ok(answer) }
    }

    async fn send(&mut self, kind: &[u8], text: &str) -> BenchResult<()> {
        let message = message(kind, &[text.as_bytes(), &[0]].concat())?;
        Ok(self.stream.write_all(&message).await?)
    }

    /// Reads messages until the server is ready for the next query.
    async fn answer(&mut self, is_ordered: bool) -> BenchResult<Answer> {
        let (mut answer, mut rows) = (Answer::default(), Vec::new());
        loop {
            let kind = self.stream.read_u8().await.map_err(|error| format!("{error} {}", answer.message))?;
            let mut body = vec![0; (self.stream.read_u32().await? as usize).saturating_sub(4)];
            self.stream.read_exact(&mut body).await?;
            let mut body = Bytes::from(body);
            match kind {
                b'R' if body.try_get_u32()? != 0 => return Err("the server asks for a password".into()),
                b'G' => return Err("a script cannot contain COPY FROM STDIN".into()),
                b'T' => rows = vec![self.header(body)?],
                b'D' => rows.push(row(body)?),
                b'C' if rows.is_empty() => answer.lines = vec![string(&mut body)?],
                b'C' => {
                    if !is_ordered {
                        rows[1..].sort();
                    }
                    answer.lines = std::mem::take(&mut rows);
                }
                b'E' => {
                    while let field @ 1.. = body.try_get_u8()? {
                        match (field, string(&mut body)?) {
                            (b'C', state) => answer.lines = vec![format!("ERROR {state}")],
                            (b'M', message) => answer.message = message,
                            _ => {}
                        }
                    }
                }
                b'Z' => {
                    self.transaction_status = body.try_get_u8()?;
                    return Ok(answer);
                }
                _ => {}
            }
        }
    }

    /// Returns the names and types in a `RowDescription`.
    fn header(&self, mut body: Bytes) -> BenchResult<String> {
        let mut columns = Vec::new();
        for _ in 0..body.try_get_u16()? {
            let name = string(&mut body)?;
            // The table and the number of the column precede the type. Its length, modifier and format follow.
            let oid = take(&mut body, 18)?.slice(6..).get_u32();
            columns.push(format!("{name} {}", self.type_names.get(&oid).map_or("enum", String::as_str)));
        }
        Ok(format!("[{}]", columns.join(", ")))
    }
}

fn message(kind: &[u8], body: &[u8]) -> BenchResult<Vec<u8>> {
    Ok([kind, &u32::try_from(body.len() + 4)?.to_be_bytes(), body].concat())
}

/// Returns the values in a `DataRow`, with `|` between them.
fn row(mut body: Bytes) -> BenchResult<String> {
    let mut values = Vec::new();
    for _ in 0..body.try_get_u16()? {
        values.push(match usize::try_from(body.try_get_i32()?) {
            Ok(length) => std::str::from_utf8(&take(&mut body, length)?)?.replace('\n', "\\n"),
            Err(_) => "NULL".to_owned(),
        });
    }
    Ok(values.join("|"))
}

/// Reads a string that ends with a zero byte.
fn string(body: &mut Bytes) -> BenchResult<String> {
    let length = body.iter().take_while(|byte| **byte != 0).count();
    Ok(String::from_utf8_lossy(&take(body, length + 1)?[..length]).into_owned())
}

fn take(body: &mut Bytes, length: usize) -> BenchResult<Bytes> {
    if length > body.len() { Err("a message ends too early".into()) } else { Ok(body.split_to(length)) }
}
