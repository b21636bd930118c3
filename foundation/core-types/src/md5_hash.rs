//! Hashes large inputs with MD5 in code that debug builds optimize.

use md5::{Digest, Md5};

/// Adds `bytes` to `hash`. A direct call would be compiled with its caller, and take three times as long in tests.
#[inline(never)]
pub fn update_md5(hash: &mut Md5, bytes: &[u8]) {
    hash.update(bytes);
}
