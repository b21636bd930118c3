//! Random numbers.

use sql_types::Datum;

use crate::signature::{FLOAT8, Signatures};

pub(crate) fn declare(table: &mut Signatures) {
    let number = table.scalar("random", &[], FLOAT8, |call| {
        let mut bytes = [0; 8];
        call.environment.fill_random(&mut bytes);
        Ok(Datum::Float((u64::from_le_bytes(bytes) >> 11) as f64 / (1u64 << 53) as f64))
    });
    number.volatile();
}
