//! Random numbers, either from the operating system or from a seed.

use std::sync::Arc;

use crate::sync::Mutex;

/// A source of random numbers. Clones of a seeded source share one sequence of numbers.
#[derive(Clone, Debug)]
pub struct Entropy(Kind);

#[derive(Clone, Debug)]
enum Kind {
    Real,
    Sim(Arc<Mutex<u64>>),
}

impl Entropy {
    /// Returns the operating system's source of random numbers.
    pub fn real() -> Entropy {
        Entropy(Kind::Real)
    }

    /// Creates a source that returns the same numbers for the same seed.
    pub fn seeded(seed: u64) -> Entropy {
        Entropy(Kind::Sim(Arc::new(Mutex::new(seed))))
    }

    /// Fills `bytes` with random numbers.
    ///
    /// # Panics
    /// If the operating system provides no random numbers, because ids would not be unique without them.
    pub fn fill(&self, bytes: &mut [u8]) {
        match &self.0 {
            Kind::Real => getrandom::fill(bytes).expect("the operating system provides random numbers"),
            Kind::Sim(state) => {
                let mut state = state.lock();
                for chunk in bytes.chunks_mut(8) {
                    chunk.copy_from_slice(&splitmix64(&mut state).to_le_bytes()[..chunk.len()]);
                }
            }
        }
    }

    /// Returns random bytes: see [`Entropy::fill`].
    pub fn bytes<const N: usize>(&self) -> [u8; N] {
        let mut bytes = [0; N];
        self.fill(&mut bytes);
        bytes
    }

    /// Returns a random u64.
    pub fn u64(&self) -> u64 {
        u64::from_le_bytes(self.bytes())
    }

    /// Returns a random number that identifies something, and may become a part of a key.
    ///
    /// With a seed, a quarter of the ids begin with the byte 0x00 and another quarter with 0xff. Tests thus find wrong bounds of keys.
    pub fn id(&self) -> u64 {
        u64::from_be_bytes(self.with_extreme_start(self.u64().to_be_bytes()))
    }

    fn with_extreme_start<const N: usize>(&self, mut id: [u8; N]) -> [u8; N] {
        match (&self.0, id[0]) {
            (Kind::Sim(_), ..0x40) => id[0] = 0,
            (Kind::Sim(_), 0xc0..) => id[0] = 0xff,
            _ => {}
        }
        id
    }

    /// Returns a random number below `bound`, which must not be 0. For bounds below 2^32, the bias of the modulo is
    /// below 2^-32.
    pub fn below(&self, bound: u64) -> u64 {
        self.u64() % bound
    }

    /// Returns a random UUID (version 4, RFC 9562 section 5.4) as a big-endian number. It begins like an [id](Entropy::id).
    pub fn uuid(&self) -> u128 {
        let random = u128::from_be_bytes(self.with_extreme_start(self.bytes()));
        random & !(0xf << 76) & !(0x3 << 62) | (4 << 76) | (2 << 62)
    }
}

/// Returns the next number of SplitMix64 (Steele, Lea, Flood, "Fast splittable pseudorandom number generators", 2014).
fn splitmix64(state: &mut u64) -> u64 {
    *state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let mut z = *state;
    z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    z ^ (z >> 31)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_same_seed_gives_the_same_numbers() {
        let draw = |seed| {
            let entropy = Entropy::seeded(seed);
            [entropy.u64(), entropy.u64()]
        };
        assert_eq!(draw(1), draw(1));
        assert_ne!(draw(1), draw(2));
    }

    #[test]
    fn seeded_ids_often_begin_with_the_lowest_and_the_highest_byte() {
        let entropy = Entropy::seeded(1);
        for first in [0, 0xff] {
            assert!((0..100).filter(|_| entropy.id().to_be_bytes()[0] == first).count() > 10);
            assert!((0..100).filter(|_| entropy.uuid().to_be_bytes()[0] == first).count() > 10);
        }
    }

    #[test]
    fn uuids_are_version_4() {
        for entropy in [Entropy::real(), Entropy::seeded(3)] {
            let uuid = entropy.uuid();
            assert_eq!(uuid >> 76 & 0xf, 4);
            assert_eq!(uuid >> 62 & 0x3, 2);
        }
    }
}
