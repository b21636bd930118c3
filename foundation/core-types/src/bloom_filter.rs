//! Bloom filters (Bloom, 1970), which rule out most files that do not contain a key. With 10 bits per key and 7 probes,
//! the false positive rate is 1 %.
//!
//! A filter consists of pages. The hash of a key selects a page, and all probes of the key are in that page. So a
//! lookup needs only one small page in memory, not the whole filter. Such a lookup also needs only one entry in the
//! processor's translation lookaside buffer (TLB). Some pages are fuller than others, but with 3,000 keys per page,
//! this has no measurable effect. The probes in a page are `h1 + i * h2` (Kirsch and Mitzenmacher, 2006).

use crate::DecodeError;

const BITS_A_KEY: u64 = 10;
const PROBES: u8 = 7;
/// Maximum size of a page's bits, in bytes.
const PAGE: u64 = 4096;

/// Builds the filter for keys with these hashes. All pages have the same length. Without keys, there are no pages.
pub fn pages(hashes: &[u64]) -> Vec<Vec<u8>> {
    if hashes.is_empty() {
        return Vec::new();
    }
    let mut filter = BloomFilter::new(hashes.len());
    hashes.iter().for_each(|hash| filter.add_hash(*hash));
    filter.0
}

/// A filter whose pages are all in memory.
#[derive(Debug)]
pub struct BloomFilter(Vec<Vec<u8>>);

impl BloomFilter {
    /// Creates an empty filter with room for this number of keys.
    pub fn new(keys: usize) -> BloomFilter {
        let bytes = (keys as u64 * BITS_A_KEY).div_ceil(8).max(8);
        let count = bytes.div_ceil(PAGE);
        let mut page = vec![0; 1 + bytes.div_ceil(count) as usize];
        page[0] = PROBES;
        BloomFilter(vec![page; count as usize])
    }

    /// Adds a key.
    pub fn add(&mut self, key: &[u8]) {
        self.add_hash(hash(key));
    }

    fn add_hash(&mut self, hash: u64) {
        let index = page_of(hash, self.0.len() as u32);
        let page = &mut self.0[index as usize];
        for bit in bits_of(hash, PROBES, page.len() - 1) {
            page[1 + bit / 8] |= 1 << (bit % 8);
        }
    }

    /// Returns false if `key` was not added.
    pub fn may_contain(&self, key: &[u8]) -> bool {
        let hash = hash(key);
        may_hold(&self.0[page_of(hash, self.0.len() as u32) as usize], hash).unwrap_or(true)
    }

    /// Returns the size of all pages, in bytes.
    pub fn memory_bytes(&self) -> usize {
        self.0.len() * self.0[0].len()
    }
}

/// Estimates how many keys a filter has, from its number of pages and their length. The result is at most 1 % too high
/// if there are at least 100 keys. For fewer than 7 keys it is 6, because of the minimum size.
pub fn key_count(pages: u32, page_len: usize) -> u64 {
    // The first byte of a page is the number of probes.
    u64::from(pages) * page_len.saturating_sub(1) as u64 * 8 / BITS_A_KEY
}

/// Returns the index of the page that contains the keys with this hash, in a filter with this number of pages.
#[inline]
pub fn page_of(hash: u64, pages: u32) -> u32 {
    ((u128::from(hash) * u128::from(pages)) >> 64) as u32
}

/// Returns false if no key with this hash was added to this page.
pub fn may_hold(page: &[u8], hash: u64) -> Result<bool, DecodeError> {
    match page.split_first() {
        Some((&probes @ 1..=30, bits)) if !bits.is_empty() => {
            Ok(bits_of(hash, probes, bits.len()).all(|bit| bits[bit / 8] & (1 << (bit % 8)) != 0))
        }
        _ => Err(DecodeError("filter")),
    }
}

/// Returns the bits that a hash sets in a page.
fn bits_of(hash: u64, probes: u8, bytes: usize) -> impl Iterator<Item = usize> {
    // The hash must be mixed again: its upper bits have selected the page, so they are nearly the same for all keys of
    // the page.
    let mixed = mix(hash, SALT[3]);
    let first = mixed as u32;
    let step = (mixed >> 32) as u32 | 1;
    let bits = bytes as u64 * 8;
    (0..u32::from(probes)).map(move |probe| {
        let position = first.wrapping_add(probe.wrapping_mul(step));
        ((u64::from(position) * bits) >> 32) as usize
    })
}

/// Arbitrary constants: fractional digits of pi.
const SALT: [u64; 4] =
    [0x243f_6a88_85a3_08d3, 0x1319_8a2e_0370_7344, 0xa409_3822_299f_31d0, 0x082e_fa98_ec4e_6c89];

/// Hashes a key, 16 bytes at a time. The last bytes are padded with zeros. Each step multiplies to 128 bits, and
/// combines both halves of the product (Wang Yi, wyhash, 2019). The result is part of the file format.
#[inline]
pub fn hash(key: &[u8]) -> u64 {
    let step = |hash: u64, number: u128| mix(number as u64 ^ SALT[1], (number >> 64) as u64 ^ hash);
    let (whole, rest) = key.as_chunks::<16>();
    let hash = whole.iter().map(|piece| u128::from_le_bytes(*piece)).fold(SALT[0], step);
    mix(step(hash, little_endian(rest)) ^ SALT[2], key.len() as u64 ^ SALT[1])
}

/// Reads up to 15 bytes as a little-endian integer, without copying them into a padded array.
#[inline]
fn little_endian(bytes: &[u8]) -> u128 {
    let number = |word: &[u8; 8]| u128::from(u64::from_le_bytes(*word));
    match bytes.first_chunk().zip(bytes.last_chunk()) {
        Some((first, last)) => number(first) | number(last) << (8 * (bytes.len() - 8)),
        None => bytes.iter().rfold(0, |number: u64, byte| number << 8 | u64::from(*byte)).into(),
    }
}

#[inline]
fn mix(a: u64, b: u64) -> u64 {
    let product = u128::from(a) * u128::from(b);
    product as u64 ^ (product >> 64) as u64
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    fn contains(pages: &[Vec<u8>], hash: u64) -> bool {
        may_hold(&pages[page_of(hash, pages.len() as u32) as usize], hash).unwrap()
    }

    #[test]
    fn the_last_bytes_of_a_key_are_padded_with_zeros() {
        let mut padded = [0; 16];
        for len in 0..16 {
            assert_eq!(little_endian(&padded[..len]), u128::from_le_bytes(padded));
            padded[len] = 0x80 + len as u8;
        }
    }

    /// Kinds of keys: text, a number, a number after a long common prefix, and a number before a common suffix.
    const SHAPES: [fn(u32) -> Vec<u8>; 4] = [
        |n| format!("key {n}").into_bytes(),
        |n| n.to_be_bytes().to_vec(),
        |n| [&[7; 40][..], &n.to_le_bytes()].concat(),
        |n| [&u64::from(n).to_be_bytes()[..], b"the same end of all of them"].concat(),
    ];

    #[test]
    #[ignore = "cargo xtask test --more"]
    fn the_filter_has_all_keys_and_rules_out_99_of_100_others() {
        for shape in SHAPES {
            for count in [1, 100, 5_000, 60_000] {
                let key = |n: u32| hash(&shape(n));
                let hashes: Vec<u64> = (0..count).map(key).collect();
                let pages = pages(&hashes);
                assert!(pages.iter().all(|page| page.len() == pages[0].len() && page.len() <= 4097));
                assert!(hashes.iter().all(|&hash| contains(&pages, hash)));
                let wrong = (count..count + 100_000).filter(|&n| contains(&pages, key(n))).count();
                assert!(wrong < 1_100 && (count < 5_000 || wrong > 600), "{wrong} of 100000, {count} keys");
            }
        }
    }

    #[test]
    fn the_size_of_a_filter_tells_the_number_of_keys() {
        for (keys, expected) in [(0, 0..=0), (1, 6..=6), (100, 100..=101), (60_000, 60_000..=60_100)] {
            let pages = pages(&vec![1; keys]);
            let count = key_count(pages.len() as u32, pages.first().map_or(0, Vec::len));
            assert!(expected.contains(&count), "{count} instead of {keys}");
        }
    }

    #[test]
    fn the_hash_function_never_changes() {
        assert_eq!(hash(b""), 12_572_389_119_662_025_932);
        assert_eq!(hash(b"key"), 9_696_696_232_442_133_991);
        assert_eq!(hash(b"a key that is longer than sixteen bytes"), 9_524_965_339_641_934_144);
    }

    #[test]
    fn invalid_pages_are_rejected() {
        for page in [&[][..], &[7], &[0, 1], &[31, 1]] {
            assert!(may_hold(page, 1).is_err());
        }
    }
}
