//! Sends the requests of transcripts: calls of a NameNode by their names, and `writeBlock` and `readBlock` to a DataNode.

use std::{io, net::SocketAddr};

use core_types::Decoder;
use runtime::net::{Stream, connect};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use transcripts::{Term, TranscriptClient};

use super::codec::{decode, encode};
use crate::{
    packet::crc32c,
    simulator_access::{receive, receive_with_length},
};

const CHECKED_BYTES: usize = 512;

/// Sends each request on a new connection, as the user `ann`.
pub(super) struct Client {
    /// Differs between transcripts, because HDFS remembers its answers to each client.
    id: String,
    calls: u32,
}

impl Default for Client {
    fn default() -> Client {
        Client { id: core_types::to_hex(&runtime::Entropy::real().bytes::<16>()), calls: 0 }
    }
}

impl TranscriptClient for Client {
    async fn exchange(&mut self, server: SocketAddr, request: &str) -> io::Result<Term> {
        let (name, fields) = request.split_once(' ').unwrap_or((request, ""));
        match name {
            "writeBlock" => write_block(&Term::parse(fields)).await,
            "readBlock" => read_block(&Term::parse(fields)).await,
            // Repeats the id of the last call, as a client does whose answer was lost.
            "again" => self.call(server, fields).await,
            _ => {
                self.calls += 1;
                self.call(server, request).await
            }
        }
    }
}

impl Client {
    async fn call(&self, server: SocketAddr, request: &str) -> io::Result<Term> {
        let (method, fields) = request.split_once(' ').unwrap_or((request, ""));
        let frame = |id: i64, rest: &[u8]| {
            let header = message("CallHeader", &format!("callId={id} clientId=0x{}", self.id));
            [&((header.len() + rest.len()) as u32).to_be_bytes()[..], &header, rest].concat()
        };
        let call = [message("MethodHeader", &format!("method={method}")), message(method, fields)].concat();
        let frames =
            [b"hrpc\x09\0\0".to_vec(), frame(-3, &message("Context", "")), frame(self.calls.into(), &call)];
        let mut stream = connect(server).await?;
        stream.write_all(&frames.concat()).await?;
        let length = stream.read_u32().await? as usize;
        let response = receive(&mut stream, length).await?;
        let mut rest = Decoder::new(&response);
        let header = decode("ResponseHeader", rest.bytes("header").unwrap()).unwrap();
        if header.get("status") != Some(&Term::word(0)) {
            return Ok(header);
        }
        Ok(decode(&format!("{method}Result"), rest.bytes("result").unwrap()).unwrap())
    }
}

fn message(name: &str, fields: &str) -> Vec<u8> {
    encode(name, &Term::parse(fields))
}

/// Begins an operation on the located block in `request`. The inner error is the DataNode's refusal.
async fn begin(request: &Term, code: u8, name: &str, fields: &str) -> io::Result<Result<Stream, Term>> {
    let [host, port, block, token] =
        ["ipAddr", "xferPort", "b", "blockToken"].map(|name| request.find(name).unwrap());
    let operation = message(name, &format!("header={{base={{block={block} token={token}}}}} {fields}"));
    let mut stream = connect(SocketAddr::new(host.parsed(), port.parsed())).await?;
    stream.write_all(&[&[0, 28, code][..], &operation].concat()).await?;
    let result = decode("OperationResult", &receive_with_length(&mut stream).await?).unwrap();
    Ok(if result.get("status") == Some(&Term::word(0)) { Ok(stream) } else { Err(result) })
}

/// Writes `data` in one packet, and ends the block. Returns the last acknowledgement.
async fn write_block(request: &Term) -> io::Result<Term> {
    let mut stream = match begin(request, 80, "WriteBlock", "").await? {
        Ok(stream) => stream,
        Err(refusal) => return Ok(refusal),
    };
    let data = request.get("data").unwrap().bytes();
    let mut sums = checksums(&data);
    sums[0] ^= u8::from(request.get("damaged").is_some());
    let ack = send_packet(&mut stream, &format!("size={}", data.len()), &[&sums[..], &data].concat()).await?;
    if ack.get("status") != Some(&Term::word(0)) {
        return Ok(ack);
    }
    send_packet(&mut stream, &format!("offset={} number=1 last=true", data.len()), &[]).await
}

async fn send_packet(stream: &mut Stream, header: &str, body: &[u8]) -> io::Result<Term> {
    // The length of the header has two bytes, of which `message` writes the second.
    let length = (body.len() as u32 + 4).to_be_bytes();
    stream.write_all(&[&length[..], &[0], &message("PacketHeader", header), body].concat()).await?;
    Ok(decode("Ack", &receive_with_length(stream).await?).unwrap())
}

/// Reads `length` bytes from the offset `from`. Returns the packets.
async fn read_block(request: &Term) -> io::Result<Term> {
    let [from, length] = ["from", "length"].map(|name| request.get(name).unwrap());
    let mut stream = match begin(request, 81, "ReadBlock", &format!("offset={from} length={length}")).await? {
        Ok(stream) => stream,
        Err(refusal) => return Ok(refusal),
    };
    let mut packets = Vec::new();
    loop {
        let body_bytes = stream.read_u32().await? as usize - 4;
        let header_bytes = stream.read_u16().await?.into();
        let header = decode("PacketHeader", &receive(&mut stream, header_bytes).await?).unwrap();
        let mut sums = receive(&mut stream, body_bytes).await?;
        let data = sums.split_off(body_bytes - header.get("size").unwrap().parsed::<usize>());
        assert_eq!(sums, checksums(&data));
        let fields = [header.fields(), &[("data".to_owned(), Term::of_bytes(&data))]].concat();
        packets.push(("packet".to_owned(), Term::Fields(fields)));
        if header.get("last").unwrap().parsed() {
            return Ok(Term::Fields(packets));
        }
    }
}

fn checksums(data: &[u8]) -> Vec<u8> {
    data.chunks(CHECKED_BYTES).flat_map(crc32c).collect()
}
