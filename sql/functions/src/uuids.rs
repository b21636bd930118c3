//! Creates UUIDs: `gen_random_uuid`, and the functions of the extension `uuid-ossp`. Source: RFC 9562.

use md5::Md5;
use sha1::{Digest, Sha1};
use sql_types::{Datum, SqlResult};

use crate::{
    call::FunctionCall,
    signature::{Signatures, TEXT, UUID},
};

/// Microseconds from 1582-10-15, where the times of version 1 begin, to 2000-01-01.
const GREGORIAN_MICROS: i64 = 13_165_977_600_000_000;

pub(crate) fn declare(table: &mut Signatures) {
    table.scalar("uuid_generate_v4", &[], UUID, random_uuid).volatile();
    for name in ["uuid_generate_v1", "uuid_generate_v1mc"] {
        table.scalar(name, &[], UUID, |call| Ok(from_time(call))).volatile();
    }
    table.scalar("uuid_generate_v3", &[UUID, TEXT], UUID, |call| from_name::<Md5>(call, 3));
    table.scalar("uuid_generate_v5", &[UUID, TEXT], UUID, |call| from_name::<Sha1>(call, 5));
    table.scalar("uuid_nil", &[], UUID, |_| Ok(Datum::Uuid([0; 16])));
    table.scalar("uuid_ns_dns", &[], UUID, |_| Ok(namespace(0)));
    table.scalar("uuid_ns_url", &[], UUID, |_| Ok(namespace(1)));
    table.scalar("uuid_ns_oid", &[], UUID, |_| Ok(namespace(2)));
    table.scalar("uuid_ns_x500", &[], UUID, |_| Ok(namespace(4)));
}

pub(crate) fn random_uuid(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    Ok(with_version(random_bytes(call), 4))
}

fn namespace(number: u128) -> Datum {
    Datum::Uuid((0x6ba7b810_9dad_11d1_80b4_00c04fd430c8 + (number << 96)).to_be_bytes())
}

fn random_bytes(call: &FunctionCall<'_>) -> [u8; 16] {
    let mut bytes = [0; 16];
    call.environment.fill_random(&mut bytes);
    bytes
}

fn with_version(mut bytes: [u8; 16], version: u8) -> Datum {
    bytes[6] = bytes[6] & 0x0f | version << 4;
    bytes[8] = bytes[8] & 0x3f | 0x80;
    Datum::Uuid(bytes)
}

/// Returns a UUID of version 1. Its node is a random multicast address.
fn from_time(call: &FunctionCall<'_>) -> Datum {
    let time = (call.environment.current_time() + GREGORIAN_MICROS).wrapping_mul(10).to_be_bytes();
    let mut bytes = random_bytes(call);
    bytes[..8].copy_from_slice(&[&time[4..], &time[2..4], &time[..2]].concat());
    bytes[10] |= 1;
    with_version(bytes, 1)
}

fn from_name<Hash: Digest>(call: &FunctionCall<'_>, version: u8) -> SqlResult<Datum> {
    let hash = Hash::new().chain_update(call.uuid(0)?).chain_update(call.text(1)?).finalize();
    Ok(with_version(std::array::from_fn(|place| hash[place]), version))
}
