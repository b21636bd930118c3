//! Damaged inputs for testing decoders. Valid samples are changed in ways that decoders often handle wrongly. The same
//! seed gives the same inputs.
//!
//! Each crate lists its decoders as [`FuzzTarget`]s. Its tests run each target for a limited number of rounds. The
//! program in `fuzz/` runs the same targets without a limit, guided by code coverage.

use crate::Entropy;

/// A decoder for bytes from outside the process: from a socket, a file or the log.
#[derive(Clone, Copy, Debug)]
pub struct FuzzTarget {
    /// Name of the target, which is also the name of its folder in `fuzz/corpus`.
    pub name: &'static str,
    /// Returns valid inputs, from which damaged ones are made.
    pub samples: fn() -> Vec<Vec<u8>>,
    /// Decodes the bytes and returns whether they are valid. Panics if the decoded value violates an invariant.
    pub read: fn(&[u8]) -> bool,
}

/// All prefixes of a sample that are shorter than this number of bytes are decoded.
const PREFIXES_OF: usize = 1024;

impl FuzzTarget {
    /// Decodes every sample, the prefixes of every sample (up to 1 KiB long), and `rounds` damaged inputs.
    ///
    /// # Panics
    /// If the target panics, or if it rejects a sample. The input is printed.
    pub fn run(&self, seed: u64, rounds: usize) {
        let samples = (self.samples)();
        for sample in &samples {
            for len in 0..sample.len().min(PREFIXES_OF) {
                self.once(&sample[..len], false);
            }
            self.once(sample, true);
        }
        for bytes in FuzzInputs::new(seed, samples).take(rounds) {
            self.once(&bytes, false);
        }
    }

    fn once(&self, bytes: &[u8], is_sample: bool) {
        let panic_report = PanicReport { name: self.name, bytes };
        let is_good = (self.read)(bytes);
        assert!(is_good || !is_sample, "{}: a valid sample was rejected", self.name);
        drop(panic_report);
    }
}

/// Prints the input if the target panics.
struct PanicReport<'a> {
    name: &'static str,
    bytes: &'a [u8],
}

impl Drop for PanicReport<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("{} panicked on {} bytes: {:02x?}", self.name, self.bytes.len(), self.bytes);
        }
    }
}

/// An endless iterator over damaged inputs.
#[derive(Debug)]
pub struct FuzzInputs {
    entropy: Entropy,
    samples: Vec<Vec<u8>>,
}

impl FuzzInputs {
    /// Creates inputs from `samples`. Without samples, all inputs are random bytes.
    pub fn new(seed: u64, samples: Vec<Vec<u8>>) -> FuzzInputs {
        FuzzInputs { entropy: Entropy::seeded(seed), samples }
    }

    fn below(&self, bound: usize) -> usize {
        self.entropy.below(bound as u64) as usize
    }

    /// Returns one of the samples, or sometimes random bytes.
    fn sample(&self) -> Vec<u8> {
        if self.samples.is_empty() || self.below(16) == 0 {
            let mut bytes = vec![0; self.below(80)];
            self.entropy.fill(&mut bytes);
            return bytes;
        }
        self.samples[self.below(self.samples.len())].clone()
    }

    /// Returns a random range within `bytes`, of at most 64 bytes.
    fn span(&self, bytes: &[u8]) -> std::ops::Range<usize> {
        let from = self.below(bytes.len() + 1);
        let len = (bytes.len() - from).min(1 + self.below(64));
        from..from + len
    }

    fn damage(&self, bytes: &mut Vec<u8>) {
        const BYTES: [u8; 6] = [0, 1, 0x7f, 0x80, 0xfe, 0xff];
        let at = self.below(bytes.len().max(1));
        match self.below(8) {
            0 => bytes.truncate(at),
            1 if at < bytes.len() => bytes[at] ^= 1 << self.below(8),
            2 if at < bytes.len() => bytes[at] = BYTES[self.below(BYTES.len())],
            3 => {
                // Overwrites 4 bytes with a wrong length or count, in either byte order.
                const NUMBERS: [i32; 9] =
                    [-1, -2, 0, 1, i32::MAX, i32::MIN, 0x0100_0000, 0x7fff_0000, 0x0001_0000];
                let number = NUMBERS[self.below(NUMBERS.len())];
                let number = if self.below(2) == 0 { number.to_be_bytes() } else { number.to_le_bytes() };
                if let Some(field) = bytes.get_mut(at..at + 4) {
                    field.copy_from_slice(&number);
                }
            }
            4 => {
                let span = self.span(bytes);
                bytes.drain(span);
            }
            5 => {
                let again = bytes[self.span(bytes)].to_vec();
                bytes.splice(at..at, again);
            }
            6 => {
                let other = self.sample();
                let part = other[self.span(&other)].to_vec();
                let at = at.min(bytes.len());
                bytes.splice(at..at, part);
            }
            _ => {
                let other = self.sample();
                bytes.truncate(at);
                bytes.extend_from_slice(&other[self.below(other.len().max(1)).min(other.len())..]);
            }
        }
    }
}

impl Iterator for FuzzInputs {
    type Item = Vec<u8>;

    fn next(&mut self) -> Option<Vec<u8>> {
        let mut bytes = self.sample();
        for _ in 0..=self.below(4) {
            self.damage(&mut bytes);
        }
        Some(bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_same_seed_gives_the_same_inputs_and_few_equal_a_sample() {
        let samples = vec![b"hello, world".to_vec(), (0..=255).collect()];
        let inputs = |seed| FuzzInputs::new(seed, samples.clone()).take(1000).collect::<Vec<_>>();
        assert_eq!(inputs(1), inputs(1));
        assert_ne!(inputs(1), inputs(2));
        let untouched = inputs(1).iter().filter(|bytes| samples.contains(bytes)).count();
        assert!(untouched < 100, "{untouched}");
        assert!(inputs(1).iter().all(|bytes| bytes.len() < 2000));
    }

    #[test]
    fn every_prefix_of_a_sample_is_decoded() {
        let target = FuzzTarget {
            name: "prefix",
            samples: || vec![b"abc".to_vec()],
            read: |bytes| {
                assert_ne!(bytes, b"ab");
                bytes != b"y"
            },
        };
        assert!(std::panic::catch_unwind(|| target.run(1, 0)).is_err());
        FuzzTarget { samples: || vec![b"x".to_vec()], ..target }.run(1, 1000);
        let rejecting = FuzzTarget { samples: || vec![b"y".to_vec()], ..target };
        assert!(std::panic::catch_unwind(|| rejecting.run(1, 0)).is_err());
    }
}
