//! Random numbers and random UUIDs.

use sql_types::Datum;

use crate::signature::{FLOAT8, Signatures, UUID};

pub(crate) fn declare(table: &mut Signatures) {
    let number = table.scalar("random", &[], FLOAT8, |call| {
        let mut bytes = [0; 8];
        call.environment.fill_random(&mut bytes);
        Ok(Datum::Float((u64::from_le_bytes(bytes) >> 11) as f64 / (1u64 << 53) as f64))
    });
    number.volatile();
    let uuid = table.scalar("gen_random_uuid", &[], UUID, |call| {
        let mut bytes = [0; 16];
        call.environment.fill_random(&mut bytes);
        // RFC 9562 fixes the bits for version 4 and for the variant.
        bytes[6] = bytes[6] & 0x0f | 0x40;
        bytes[8] = bytes[8] & 0x3f | 0x80;
        Ok(Datum::Uuid(bytes))
    });
    uuid.volatile();
}
