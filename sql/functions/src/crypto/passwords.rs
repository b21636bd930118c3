//! `crypt` and `gen_salt` with the methods `bf` (bcrypt) and `md5`.

use base64ct::{Base64Bcrypt, Base64ShaCrypt, Encoding};
use blowfish::Blowfish;
use sql_types::{Datum, SqlError, SqlResult, count_bytes, count_steps};

use super::hashes::MD5;
use crate::call::FunctionCall;
use crate::errors::invalid_parameter;

const DEFAULT_COST: i64 = 6;
/// bcrypt ignores the bytes of a password after these.
const MAX_KEY_BYTES: usize = 72;
/// Work of one round of bcrypt.
const ROUND_STEPS: usize = 5000;
const MD5_ROUNDS: i64 = 1000;

pub(super) fn new_salt(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let mut random = [0; 16];
    call.environment.fill_random(&mut random);
    Ok(Datum::from(
        match (call.text(0)?.to_ascii_lowercase().as_str(), call.optional_int(1).filter(|count| *count != 0))
        {
            ("bf", cost @ (None | Some(4..=31))) => {
                format!("$2a${:02}${}", cost.unwrap_or(DEFAULT_COST), Base64Bcrypt::encode_string(&random))
            }
            ("md5", None | Some(MD5_ROUNDS)) => format!("$1${}", Base64ShaCrypt::encode_string(&random[..6])),
            ("bf" | "md5", _) => return Err(invalid_parameter("gen_salt: Incorrect number of rounds")),
            ("des" | "xdes", _) => return Err(SqlError::unsupported("crypt with DES")),
            _ => return Err(invalid_parameter("gen_salt: Unknown salt algorithm")),
        },
    ))
}

/// Hashes a password with the method and the salt at the start of `setting`, which may be a whole hash.
pub(super) fn hash(password: &[u8], setting: &str) -> SqlResult<String> {
    match setting.splitn(5, '$').collect::<Vec<_>>()[..] {
        ["", "1", salt, ..] => md5_crypt(password, &salt[..salt.floor_char_boundary(8)]),
        ["", version @ ("2a" | "2b" | "2y"), cost, salt] => {
            let (cost, salt) = bcrypt_setting(cost, salt).ok_or_else(|| invalid_parameter("invalid salt"))?;
            let hash = Base64Bcrypt::encode_string(&bcrypt(password, cost, &salt)?);
            Ok(format!("${version}${cost:02}${}{hash}", Base64Bcrypt::encode_string(&salt)))
        }
        ["", ..] => Err(invalid_parameter("invalid salt")),
        _ => Err(SqlError::unsupported("crypt with DES")),
    }
}

fn bcrypt_setting(cost: &str, salt: &str) -> Option<(u32, Vec<u8>)> {
    // Two more digits complete the last group, whose unused bits may have any value.
    let mut salt = Base64Bcrypt::decode_vec(&format!("{}..", salt.get(..22)?)).ok()?;
    salt.truncate(16);
    Some((cost.parse().ok().filter(|number| cost.len() == 2 && (4..=31).contains(number))?, salt))
}

/// Computes the 23 bytes of bcrypt. The rounds are here and not in a library, so that a statement can stop between them.
fn bcrypt(password: &[u8], cost: u32, salt: &[u8]) -> SqlResult<Vec<u8>> {
    let key = Vec::from_iter(password.iter().copied().chain([0]).take(MAX_KEY_BYTES));
    let mut state = Blowfish::bc_init_state();
    state.salted_expand_key(salt, &key);
    for _ in 0..1_u64 << cost {
        count_steps(ROUND_STEPS)?;
        state.bc_expand_key(&key);
        state.bc_expand_key(salt);
    }
    let blocks = b"OrpheanBeholderScryDoubt".as_chunks().0.iter().map(|block| u64::from_be_bytes(*block));
    let encrypt =
        |block: u64| (0..64).fold([(block >> 32) as u32, block as u32], |halves, _| state.bc_encrypt(halves));
    Ok(blocks.flat_map(encrypt).flat_map(u32::to_be_bytes).take(23).collect())
}

/// Computes the hash of the method `$1$`, which comes from FreeBSD.
fn md5_crypt(password: &[u8], salt_text: &str) -> SqlResult<String> {
    let salt = salt_text.as_bytes();
    let filler =
        Vec::from_iter(MD5.digest(&[password, salt, password]).into_iter().cycle().take(password.len()));
    let length_bits = (0..usize::BITS - password.len().leading_zeros()).map(|bit| password.len() >> bit & 1);
    let marks = Vec::from_iter(length_bits.map(|bit| if bit == 1 { 0 } else { password[0] }));
    let mut sum = MD5.digest(&[password, b"$1$", salt, &filler, &marks]);
    for round in 0..MD5_ROUNDS {
        count_bytes(4 * password.len())?;
        let (first, last) = if round % 2 == 1 { (password, &sum[..]) } else { (&sum[..], password) };
        sum = MD5.digest(&[
            first,
            if round % 3 == 0 { &[] } else { salt },
            if round % 7 == 0 { &[] } else { password },
            last,
        ]);
    }
    let shuffled = [12, 6, 0, 13, 7, 1, 14, 8, 2, 15, 9, 3, 5, 10, 4, 11].map(|place| sum[place]);
    Ok(format!("$1${salt_text}${}", Base64ShaCrypt::encode_string(&shuffled)))
}
