//! Defines the fuzz target for the bytes of a connection.

use bytes::{Bytes, BytesMut};
use credentials::{DelegationToken, DigestResponse, DigestService};
use prost::Message;
use runtime::fuzz_inputs::FuzzTarget;

use crate::{
    block_token,
    frames::{Expected, Frame, WRITE_BLOCK},
    messages::{
        BaseHeader, BlockGrant, CallHeader, Checksum, OperationHeader, PacketHeader, Sasl, WriteBlock,
    },
    packet,
};

pub const TARGETS: [FuzzTarget; 1] =
    [FuzzTarget { name: "hdfs_connection", samples: connections, read: connection }];

/// Returns a login and the write of a block. The first byte is the size of the pieces in which the others arrive.
fn connections() -> Vec<Vec<u8>> {
    let (name, password) = DelegationToken::new("user", 1, 1 << 41).sasl_login("key");
    let sasl = Sasl {
        state: 2,
        token: Some(DigestService::HADOOP.respond("n", &name, &password).into()),
        auth: None,
    };
    let call =
        [CallHeader::default().encode_length_delimited_to_vec(), sasl.encode_length_delimited_to_vec()]
            .concat();
    let login = [&b"\x05hrpc\x09\x00\xdf"[..], &(call.len() as u32).to_be_bytes(), &call].concat();

    let token = block_token::sign(&BlockGrant { until_ms: 1, ..BlockGrant::default() }, None);
    let header = OperationHeader { base: BaseHeader { token, ..BaseHeader::default() } };
    let operation = WriteBlock {
        header,
        targets: vec![],
        checksum: Checksum { kind: packet::CRC32C, bytes_per_checksum: packet::READ_CHECKED_BYTES as u32 },
    };
    let mut write = [&[7, 0, 28, WRITE_BLOCK][..], &operation.encode_length_delimited_to_vec()].concat();
    packet::put(&mut write, (0, 0), [&[1; 500], &[2; 20]]);
    packet::put(&mut write, (520, 1), [&[], &[]]);
    vec![login, write]
}

fn split(stream: &[u8], piece_bytes: usize) -> Vec<Frame> {
    let (mut expected, mut input, mut frames) = (Expected::default(), BytesMut::new(), Vec::new());
    for piece in stream.chunks(piece_bytes.max(1)) {
        input.extend_from_slice(piece);
        frames.extend(std::iter::from_fn(|| expected.split(&mut input, true)));
    }
    frames
}

/// Decodes a connection. Its frames must not depend on the pieces. Returns whether it has a login or a valid block.
fn connection(bytes: &[u8]) -> bool {
    let Some((&piece_bytes, stream)) = bytes.split_first() else { return false };
    let frames = split(stream, piece_bytes.into());
    assert_eq!(frames, split(stream, stream.len()));
    match &frames[..] {
        [Frame::Hello { .. }, Frame::Call(call), ..] => login(call.clone()).is_some(),
        [Frame::Operation { message, .. }, packets @ ..] => write(message.clone(), packets).is_some(),
        _ => false,
    }
}

fn login(mut call: Bytes) -> Option<()> {
    CallHeader::decode_length_delimited(&mut call).ok()?;
    let response = DigestResponse::parse(
        DigestService::HADOOP,
        &Sasl::decode_length_delimited(call).ok()?.token?,
        "n".to_owned(),
    )?;
    let token = DelegationToken::of_sasl_name(&response.name)?;
    assert_eq!(response.verify(&token.digest_md5_key("another key")), None);
    response.verify(&token.digest_md5_key("key")).map(drop)
}

fn write(message: Bytes, packets: &[Frame]) -> Option<()> {
    let WriteBlock { header, checksum, .. } =
        WriteBlock::decode(message).ok().filter(|it| it.checksum.is_supported())?;
    assert_eq!(block_token::check(&header.base.token, "", Some([0; 32]), 0), None);
    block_token::check(&header.base.token, &header.base.block.pool, None, 0)?;
    packets.iter().try_for_each(|frame| match frame {
        Frame::Packet { header, body } => {
            packet::data(&PacketHeader::decode(&header[..]).ok()?, body, &checksum).ok().map(drop)
        }
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    #[test]
    fn damaged_inputs_cause_no_panic() {
        super::TARGETS.iter().for_each(|target| target.run(1, 2_000));
    }
}
