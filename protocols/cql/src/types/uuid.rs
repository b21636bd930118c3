//! Parses, orders and generates UUIDs. Cassandra has different orders for `uuid` and `timeuuid`. Generated UUIDs
//! contain the time (RFC 9562, version 1).

use runtime::{Clock, Entropy, sync::Mutex};

/// Number of 100 ns intervals between 1582-10-15, when the time in UUIDs begins, and 1970-01-01.
const EPOCH_TICKS: u64 = 0x01b2_1dd2_1381_4000;

/// Parses the usual text form of a UUID, which has 36 characters.
pub(crate) fn from_text(text: &str) -> Option<u128> {
    let bytes = text.as_bytes();
    if bytes.len() != 36 {
        return None;
    }
    let mut value = 0u128;
    for (i, byte) in bytes.iter().enumerate() {
        if matches!(i, 8 | 13 | 18 | 23) {
            if *byte != b'-' {
                return None;
            }
        } else {
            value = value << 4 | u128::from((*byte as char).to_digit(16)?);
        }
    }
    Some(value)
}

/// Returns the usual text form of a UUID.
pub(crate) fn to_text(uuid: u128) -> String {
    let digits = format!("{uuid:032x}");
    [&digits[..8], &digits[8..12], &digits[12..16], &digits[16..20], &digits[20..]].join("-")
}

/// Returns the version number that a UUID contains.
pub(super) fn version(uuid: u128) -> u8 {
    (uuid >> 76) as u8 & 0xf
}

/// Reorders the upper half of a version 1 UUID, so that UUIDs sort by time. The result begins with the version,
/// followed by the time with its most significant bits first.
fn by_time(upper: u64) -> u64 {
    upper << 48 | (upper << 16 & 0xffff_0000_0000) | upper >> 32
}

/// Reverses [`by_time`].
fn from_time(ordered: u64) -> u64 {
    ordered << 32 | (ordered >> 16 & 0xffff_0000) | ordered >> 48
}

/// Encodes a `uuid` value so that the encoded bytes have Cassandra's order: first by version, then by time for version
/// 1, and then by the value of the UUID as a number.
pub(super) fn uuid_key(uuid: u128) -> [u8; 17] {
    let upper = (uuid >> 64) as u64;
    let upper = if version(uuid) == 1 { by_time(upper) } else { upper };
    let mut key = [0; 17];
    key[0] = version(uuid);
    key[1..9].copy_from_slice(&upper.to_be_bytes());
    key[9..].copy_from_slice(&(uuid as u64).to_be_bytes());
    key
}

/// Reverses [`uuid_key`].
pub(super) fn uuid_from_key(key: &[u8; 17]) -> u128 {
    let number = u128::from_be_bytes(*key.last_chunk().expect("a key of 17 bytes has 16 last bytes"));
    let upper = (number >> 64) as u64;
    let upper = if key[0] == 1 { from_time(upper) } else { upper };
    u128::from(upper) << 64 | u128::from(number as u64)
}

/// Encodes a `timeuuid` value so that the encoded bytes have Cassandra's order: first by time, and then by the bytes of
/// the lower half, compared as signed numbers.
pub(super) fn timeuuid_key(uuid: u128) -> [u8; 16] {
    let upper = by_time((uuid >> 64) as u64);
    let lower = uuid as u64 ^ 0x8080_8080_8080_8080;
    (u128::from(upper) << 64 | u128::from(lower)).to_be_bytes()
}

/// Reverses [`timeuuid_key`].
pub(super) fn timeuuid_from_key(key: &[u8; 16]) -> u128 {
    let number = u128::from_be_bytes(*key);
    let upper = from_time((number >> 64) as u64);
    let lower = number as u64 ^ 0x8080_8080_8080_8080;
    u128::from(upper) << 64 | u128::from(lower)
}

/// Returns the time in a version 1 UUID, in microseconds since 1970.
pub(crate) fn unix_micros(uuid: u128) -> i64 {
    let ticks = by_time((uuid >> 64) as u64) & 0x0fff_ffff_ffff_ffff;
    (ticks as i64 - EPOCH_TICKS as i64).div_euclid(10)
}

/// Returns the version 1 UUID with the given time and lower half. The time is a number of 100 ns intervals since 1970,
/// and wraps around if it is out of range. The lower half contains the clock sequence and the node id.
pub(crate) fn from_unix_ticks(ticks_since_1970: i64, lower: u64) -> u128 {
    let ticks = (EPOCH_TICKS as i64).wrapping_add(ticks_since_1970) as u64 & 0x0fff_ffff_ffff_ffff;
    u128::from(from_time(1 << 60 | ticks)) << 64 | u128::from(lower)
}

/// Generates time-based UUIDs that never repeat. Their time increases, unless the clock is set back by over ten seconds.
#[derive(Debug)]
pub(crate) struct TimeUuids {
    /// The time of the last UUID in units of 100 ns, and the number of times that the clock was set back.
    last: Mutex<(i64, u64)>,
    lower: u64,
}

impl TimeUuids {
    /// Creates a generator with a random clock sequence and a random node id. The multicast bit is set to mark the node
    /// id as random (RFC 9562, section 6.10).
    pub(crate) fn new(entropy: &Entropy) -> TimeUuids {
        let variant = 0b10 << 62;
        let lower = (entropy.u64() & !(0b11 << 62)) | variant | 1 << 40;
        TimeUuids { last: Mutex::default(), lower }
    }

    /// Creates a generator whose UUIDs end with `suffix`. Only the rest of the node id is random.
    pub(crate) fn with_suffix(entropy: &Entropy, suffix: u16) -> TimeUuids {
        let random = TimeUuids::new(entropy);
        TimeUuids { lower: (random.lower & !0xffff) | u64::from(suffix), ..random }
    }

    pub(crate) fn next(&self, clock: &Clock) -> u128 {
        let now = (clock.wall_micros() as i64).saturating_mul(10);
        let (ticks, resets) = &mut *self.last.lock();
        if ticks.saturating_sub(now) > 10 * runtime::CLOCK_DIFFERENCE_MAX_US as i64 {
            (*ticks, *resets) = (0, *resets + 1);
        }
        *ticks = now.max(*ticks + 1);
        // The times will repeat, so the 14 bits of the clock sequence must differ.
        from_unix_ticks(*ticks, self.lower ^ ((*resets & 0x3fff) << 48))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn keys_are_read_back(uuid: u128) {
            prop_assert_eq!(uuid_from_key(&uuid_key(uuid)), uuid);
            prop_assert_eq!(timeuuid_from_key(&timeuuid_key(uuid)), uuid);
            prop_assert_eq!(from_text(&to_text(uuid)), Some(uuid));
        }

        #[test]
        fn time_uuids_contain_their_time(micros in 0i64..4_000_000_000_000_000, lower: u64) {
            let uuid = from_unix_ticks(micros * 10, lower);
            prop_assert_eq!(version(uuid), 1);
            prop_assert_eq!(unix_micros(uuid), micros);
        }
    }

    #[test]
    fn the_time_of_a_known_uuid_is_read() {
        // The expected time was computed with Python's `uuid` module.
        let uuid = from_text("2b1cf6a0-336d-11e8-b467-0ed5f89f718b").unwrap();
        assert_eq!(version(uuid), 1);
        assert_eq!(unix_micros(uuid), 1_522_340_460_257_040);
        assert_eq!(from_text("2b1cf6a0-336d-11e8-b467-0ed5f89f718"), None);
        assert_eq!(from_text("2b1cf6a0-336d-11e8-b467_0ed5f89f718b"), None);
    }

    #[test]
    fn time_uuids_never_repeat_when_the_clock_stands_still() {
        let (clock, time_uuids) = (Clock::simulated(5), TimeUuids::new(&Entropy::seeded(1)));
        let (a, b) = (time_uuids.next(&clock), time_uuids.next(&clock));
        assert!(timeuuid_key(a) < timeuuid_key(b));
        assert_eq!(a >> 62 & 3, 2, "the variant must be that of RFC 9562");
    }

    #[test]
    fn time_uuids_follow_a_clock_that_is_set_back_without_repeating() {
        let (clock, time_uuids) = (Clock::simulated(5), TimeUuids::new(&Entropy::seeded(1)));
        let [first, _, again] = [5, 60_000_000, 5].map(|micros| {
            clock.set_wall_time(micros);
            time_uuids.next(&clock)
        });
        assert!(first != again && unix_micros(again) == 5);
    }
}
