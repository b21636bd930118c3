//! Values of the type `time with time zone`.

use crate::calendar::{MICROS_PER_DAY, MICROS_PER_SECOND, SessionZone, split_timestamp};
use crate::datum::Datum;
use crate::error::{SqlError, SqlResult};
use crate::sql_state::SqlState;

/// Offsets from UTC are smaller than this.
const OFFSET_LIMIT_SECONDS: u32 = 16 * 3600;

#[derive(Clone, Copy, Debug)]
pub struct ZonedTime {
    /// Microseconds since the local midnight.
    pub micros: i64,
    /// Seconds east of UTC.
    pub offset_seconds: i32,
}

impl ZonedTime {
    /// Returns the time that a zone has at a timestamp.
    pub fn at(utc: i64, zone: &SessionZone) -> SqlResult<Self> {
        Ok(Self { micros: split_timestamp(zone.to_local(utc)?).1, offset_seconds: zone.offset_seconds(utc) })
    }

    /// Returns the microseconds since the midnight of UTC, which can lie outside of that day.
    pub fn utc_micros(self) -> i64 {
        self.micros - i64::from(self.offset_seconds) * MICROS_PER_SECOND
    }

    /// Returns bytes that have the order of the values: the time in UTC, and then the offset to the west. This format is on disk.
    pub fn to_datum(self) -> Datum {
        Datum::bytes(
            [
                &(self.utc_micros() ^ i64::MIN).to_be_bytes()[..],
                &(-self.offset_seconds ^ i32::MIN).to_be_bytes(),
            ]
            .concat(),
        )
    }

    pub fn from_datum(datum: &Datum) -> Option<Self> {
        let Datum::Bytes(bytes) = datum else { return None };
        let (utc, west) = bytes.split_first_chunk()?;
        let offset_seconds = (i32::from_be_bytes(west.try_into().ok()?) ^ i32::MIN).checked_neg()?;
        let micros = (i64::from_be_bytes(*utc) ^ i64::MIN)
            .checked_add(i64::from(offset_seconds) * MICROS_PER_SECOND)?;
        Some(Self { micros, offset_seconds })
    }

    pub(crate) fn parse_binary(bytes: [u8; 12]) -> SqlResult<Self> {
        let bits = bytes.iter().fold(0, |bits, byte| bits << 8 | u128::from(*byte));
        match ((bits >> 32) as i64, bits as i32) {
            (micros @ 0..=MICROS_PER_DAY, west) if west.unsigned_abs() < OFFSET_LIMIT_SECONDS => {
                Ok(Self { micros, offset_seconds: -west })
            }
            (0..=MICROS_PER_DAY, _) => Err(SqlError::new(
                SqlState::INVALID_TIME_ZONE_DISPLACEMENT_VALUE,
                "time zone displacement out of range",
            )),
            _ => Err(SqlError::new(SqlState::DATETIME_FIELD_OVERFLOW, "time out of range")),
        }
    }

    pub(crate) fn write_binary(self, out: &mut Vec<u8>) {
        out.extend(self.micros.to_be_bytes());
        out.extend((-self.offset_seconds).to_be_bytes());
    }
}
