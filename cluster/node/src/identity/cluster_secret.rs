//! The cluster's secret, from which its certificate authority is derived: the file `SECRET`.
//!
//! ```text
//! secret <64 hex digits>\n
//! checksum <crc-32c of the line above, 8 hex digits>\n
//! ```
//! Every node of the cluster has this file. The secret is in no other file, and only the owner of the data directory
//! can read `SECRET`.

use core_types::{Error, from_hex, to_hex};
use runtime::Disk;

use crate::{
    identity::{self, SECRET_FILE, damaged, field, unusable, with_checksum},
    load_identity,
};

/// Stores the secret.
///
/// # Errors
/// If the directory contains files of another program, or if the disk fails.
pub fn save_secret(disk: &Disk, secret: &[u8; 32]) -> Result<(), Error> {
    if load_identity(disk)?.is_none() {
        identity::reject_unknown_directory(disk)?;
    }
    disk.replace_atomically(SECRET_FILE, print(secret).as_bytes()).map_err(unusable)
}

/// Reads the secret. Returns `None` if the cluster has no secret, or if this node has not received it.
///
/// # Errors
/// `Corrupt` if the file is damaged, otherwise an error of the disk.
pub fn load_secret(disk: &Disk) -> Result<Option<[u8; 32]>, Error> {
    identity::read(disk, SECRET_FILE, parse)
}

fn print(secret: &[u8; 32]) -> String {
    let digits = to_hex(secret);
    with_checksum(format!("secret {digits}\n"))
}

pub(crate) fn parse(bytes: &[u8]) -> Result<[u8; 32], Error> {
    let text = std::str::from_utf8(bytes).map_err(|_| damaged())?;
    let digits = field(text.lines().next(), "secret")?;
    let secret: [u8; 32] = from_hex(digits).and_then(|secret| secret.try_into().ok()).ok_or_else(damaged)?;
    if print(&secret).as_bytes() == bytes { Ok(secret) } else { Err(damaged()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_secret_survives_a_restart_and_damage_is_detected() {
        let disk = Disk::in_memory();
        assert_eq!(load_secret(&disk), Ok(None));
        let secret = std::array::from_fn(|at| at as u8 * 7);
        save_secret(&disk, &secret).expect("enough space");
        assert_eq!(load_secret(&disk), Ok(Some(secret)));
        let text = print(&secret);
        for offset in 0..text.len() {
            let mut bytes = text.clone().into_bytes();
            bytes[offset] ^= 1;
            assert!(parse(&bytes).is_err(), "bit flipped at {offset}");
        }
        assert!(parse(&text.as_bytes()[..20]).is_err());
    }
}
