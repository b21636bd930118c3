//! Hashes large inputs with MD5 in code that debug builds optimize.

use md5::{Digest, Md5};

/// Adds `bytes` to `hash`. Debug builds optimize this crate, but not the protocols that call this function.
#[inline(never)]
pub fn update_md5(hash: &mut Md5, bytes: &[u8]) {
    hash.update(bytes);
}
