//! The functions of the extension `pgcrypto`: hashes, random bytes, passwords and encryption.

mod aes_modes;
mod armor;
mod hashes;
mod openpgp;
mod passwords;

use sql_types::{Datum, SqlResult, SqlType, parse_binary};

use self::hashes::{Hash, failure};
use crate::call::FunctionCall;
use crate::signature::{BYTEA, INT4, Signatures, TEXT};

const MAX_RANDOM_BYTES: i64 = 1024;

pub(crate) fn declare(table: &mut Signatures) {
    for string in [TEXT, BYTEA] {
        table.scalar("digest", &[string, TEXT], BYTEA, |call| {
            Ok(Datum::bytes(Hash::named(call.text(1)?)?.digest(&[call.string(0)?])))
        });
        table.scalar("hmac", &[string, string, TEXT], BYTEA, |call| {
            Ok(Datum::bytes(Hash::named(call.text(2)?)?.hmac(call.string(1)?, call.string(0)?)))
        });
    }
    table.scalar("gen_random_bytes", &[INT4], BYTEA, random_bytes).volatile();
    table.scalar("gen_salt", &[TEXT], TEXT, passwords::new_salt).volatile();
    table.scalar("gen_salt", &[TEXT, INT4], TEXT, passwords::new_salt).volatile();
    table.scalar("crypt", &[TEXT, TEXT], TEXT, |call| {
        passwords::hash(call.text(0)?.as_bytes(), call.text(1)?).map(Datum::from)
    });
    table.scalar("encrypt", &[BYTEA, BYTEA, TEXT], BYTEA, aes_modes::encrypt);
    table.scalar("decrypt", &[BYTEA, BYTEA, TEXT], BYTEA, aes_modes::decrypt);
    table.scalar("encrypt_iv", &[BYTEA, BYTEA, BYTEA, TEXT], BYTEA, aes_modes::encrypt);
    table.scalar("decrypt_iv", &[BYTEA, BYTEA, BYTEA, TEXT], BYTEA, aes_modes::decrypt);
    table.scalar("armor", &[BYTEA], TEXT, |call| armor::encode(call.bytes(0)?));
    table.scalar("dearmor", &[TEXT], BYTEA, |call| armor::decode(call.text(0)?));
    for count in 2..=3 {
        table.scalar("pgp_sym_encrypt", &[TEXT, TEXT, TEXT][..count], BYTEA, openpgp::encrypt).volatile();
        table
            .scalar("pgp_sym_encrypt_bytea", &[BYTEA, TEXT, TEXT][..count], BYTEA, openpgp::encrypt)
            .volatile();
        table.scalar("pgp_sym_decrypt_bytea", &[BYTEA, TEXT, TEXT][..count], BYTEA, |call| {
            openpgp::decrypt(call).map(Datum::bytes)
        });
        table.scalar("pgp_sym_decrypt", &[BYTEA, TEXT, TEXT][..count], TEXT, |call| {
            parse_binary(SqlType::TEXT, &openpgp::decrypt(call)?)
        });
    }
}

fn random_bytes(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let count @ 1..=MAX_RANDOM_BYTES = call.int(0)? else { return Err(failure("Length not in range")) };
    let mut bytes = vec![0; count as usize];
    call.environment.fill_random(&mut bytes);
    Ok(Datum::bytes(bytes))
}
