//! Converts the messages of `google.protobuf` that are strings in JSON, and has the field numbers of the others.

use prost::Message;

/// The only field of a `Struct` and of a `ListValue`.
pub(super) const CONTENT: u32 = 1;
// The fields of a map's entry.
pub(super) const ENTRY_KEY: u32 = 1;
pub(super) const ENTRY_VALUE: u32 = 2;
// The fields of an `Any`.
pub(super) const ANY_URL: u32 = 1;
pub(super) const ANY_MESSAGE: u32 = 2;
// The fields of a `Value`.
pub(super) const NULL: u32 = 1;
pub(super) const NUMBER: u32 = 2;
pub(super) const STRING: u32 = 3;
pub(super) const BOOL: u32 = 4;
pub(super) const STRUCT: u32 = 5;
pub(super) const LIST: u32 = 6;

const NANOS_PER_SECOND: i32 = 1_000_000_000;

/// A `Timestamp` or a `Duration`.
#[derive(Message)]
struct Time {
    #[prost(int64, tag = "1")]
    seconds: i64,
    #[prost(int32, tag = "2")]
    nanos: i32,
}

#[derive(Message)]
struct FieldMask {
    #[prost(string, repeated, tag = "1")]
    paths: Vec<String>,
}

/// Encodes a time of RFC 3339.
pub(super) fn encode_timestamp(text: &str) -> Option<Vec<u8>> {
    let nanos = text.parse::<jiff::Timestamp>().ok()?.as_nanosecond();
    let (seconds, nanos) =
        (nanos.div_euclid(NANOS_PER_SECOND.into()), nanos.rem_euclid(NANOS_PER_SECOND.into()));
    Some(Time { seconds: seconds as i64, nanos: nanos as i32 }.encode_to_vec())
}

pub(super) fn timestamp_text(message: &[u8]) -> Option<String> {
    let Time { seconds, nanos } = Time::decode(message).ok()?;
    let time = jiff::Timestamp::new(seconds, nanos).ok()?;
    Some(format!("{}{}Z", time.strftime("%Y-%m-%dT%H:%M:%S"), fraction(nanos)))
}

/// Encodes a number of seconds, such as `1.5s`.
pub(super) fn encode_duration(text: &str) -> Option<Vec<u8>> {
    let (sign, number) = text.strip_prefix('-').map_or(("", text), |number| ("-", number));
    number
        .strip_suffix('s')
        .filter(|number| number.bytes().all(|byte| byte == b'.' || byte.is_ascii_digit()))?;
    let duration: jiff::SignedDuration = format!("{sign}PT{number}").parse().ok()?;
    Some(Time { seconds: duration.as_secs(), nanos: duration.subsec_nanos() }.encode_to_vec())
}

pub(super) fn duration_text(message: &[u8]) -> Option<String> {
    let Time { seconds, nanos } = Time::decode(message).ok()?;
    let sign = if seconds < 0 || nanos < 0 { "-" } else { "" };
    Some(format!("{sign}{}{}s", seconds.unsigned_abs(), fraction(nanos)))
}

/// Returns the fraction of a second with 0, 3, 6 or 9 digits.
fn fraction(nanos: i32) -> String {
    format!(".{:09}", nanos.unsigned_abs()).trim_end_matches("000").trim_end_matches('.').to_owned()
}

/// Encodes paths in lowerCamelCase that are separated by commas.
pub(super) fn encode_field_mask(text: &str) -> Vec<u8> {
    let mut message = Vec::new();
    for path in text.split(',').filter(|path| !path.is_empty()) {
        let mut snake_case = String::new();
        for c in path.chars() {
            snake_case
                .extend(c.is_ascii_uppercase().then_some('_').into_iter().chain([c.to_ascii_lowercase()]));
        }
        prost::encoding::string::encode(1, &snake_case, &mut message);
    }
    message
}

pub(super) fn field_mask_text(message: &[u8]) -> Option<String> {
    Some(camel_case(&FieldMask::decode(message).ok()?.paths.join(",")).collect())
}

/// Returns the characters of a name in lowerCamelCase.
pub(super) fn camel_case(name: &str) -> impl Iterator<Item = char> {
    let mut after_underscore = false;
    name.chars().filter_map(move |c| {
        let is_capital = std::mem::replace(&mut after_underscore, c == '_');
        (c != '_').then_some(if is_capital { c.to_ascii_uppercase() } else { c })
    })
}
