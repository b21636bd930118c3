//! Encrypts and decrypts messages of OpenPGP with a password. Source: RFC 4880, sections 3.7, 4.2, 5.3, 5.6, 5.9 and 5.13.
//!
//! A message has a packet that says how the password becomes a key, and one with the encrypted data and its hash.

use std::io::Read;

use flate2::read::{DeflateDecoder, ZlibDecoder};
use sql_types::{Datum, SqlError, SqlResult, SqlType, check_value_size, count_bytes};

use super::aes_modes::{Aes, BLOCK_BYTES};
use super::hashes::{Hash, SHA1, failure};
use crate::call::FunctionCall;

/// The tags of packets.
const KEY: u8 = 3;
const COMPRESSED: u8 = 8;
const LITERAL: u8 = 11;
const PROTECTED: u8 = 18;

/// Begins the packet with the hash of the data.
const HASH_HEADER: [u8; 2] = [0xd3, 0x14];
const HASH_BYTES: usize = 20;
/// The ciphers, each with its number and the bytes of its key.
const CIPHERS: [(&str, u8, usize); 4] =
    [("aes128", 7, 16), ("aes", 7, 16), ("aes192", 8, 24), ("aes256", 9, 32)];
/// Encodes that 253,952 bytes are hashed for a key, which is the most that `pgcrypto` chooses.
const DEFAULT_COUNT: u8 = 127;

fn corrupt() -> SqlError {
    failure("Wrong key or corrupt data")
}

/// Lists the options in the third argument, which has the form `name=value, ..`.
fn options<'a>(call: &FunctionCall<'a>) -> impl Iterator<Item = (&'a str, &'a str)> {
    let entries =
        call.optional_text(2).unwrap_or_default().split(',').filter(|entry| !entry.trim().is_empty());
    entries
        .map(|entry| entry.split_once('=').unwrap_or((entry, "")))
        .map(|(name, value)| (name.trim(), value.trim()))
}

fn hashed_bytes(count: u8) -> usize {
    (16 + usize::from(count & 15)) << (6 + (count >> 4))
}

/// Derives a key. It hashes at least `count` bytes of the repeated salt and password.
fn derive_key(hash: &Hash, salted: &[u8], count: usize, key_bytes: usize) -> SqlResult<Vec<u8>> {
    let mut key = Vec::new();
    for zeros in 0..key_bytes.div_ceil((hash.start)().output_size()) {
        let (mut state, mut missing) = ((hash.start)(), count.max(salted.len()));
        state.update(&vec![0; zeros]);
        while missing > 0 {
            let part = &salted[..missing.min(salted.len())];
            count_bytes(part.len())?;
            state.update(part);
            missing -= part.len();
        }
        key.extend(state.finalize());
    }
    key.truncate(key_bytes);
    Ok(key)
}

fn packet(tag: u8, body: &[u8]) -> Vec<u8> {
    let length = match body.len() {
        short @ ..192 => vec![short as u8],
        medium @ ..8384 => (medium as u16 - 192 + (192 << 8)).to_be_bytes().into(),
        long => [&[255], &(long as u32).to_be_bytes()[..]].concat(),
    };
    [&[0xc0 | tag], &length[..], body].concat()
}

/// Removes a packet from the bytes, and returns its tag and its body.
fn take_packet(bytes: &mut &[u8]) -> Option<(u8, Vec<u8>)> {
    let number = |bytes: &mut &[u8], width| {
        Some(bytes.split_off(..width)?.iter().fold(0, |sum, byte| sum << 8 | usize::from(*byte)))
    };
    let (header, mut body) = (*bytes.split_off_first()?, Vec::new());
    if header >> 6 == 0b10 {
        let length = if header & 3 == 3 { bytes.len() } else { number(bytes, 1_usize << (header & 3))? };
        return Some((header >> 2 & 15, bytes.split_off(..length)?.to_vec()));
    }
    loop {
        let (length, is_last) = match number(bytes, 1)? {
            short @ ..192 => (short, true),
            high @ ..224 => (((high - 192) << 8) + number(bytes, 1)? + 192, true),
            255 => (number(bytes, 4)?, true),
            exponent => (1 << (exponent & 31), false),
        };
        body.extend_from_slice(bytes.split_off(..length)?);
        if is_last {
            return Some((header & 63, body));
        }
    }
}

pub(super) fn encrypt(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (mut cipher, mut hash, mut count) = (CIPHERS[0], SHA1, DEFAULT_COUNT);
    for (name, value) in options(call) {
        match (name, value, CIPHERS.into_iter().find(|cipher| cipher.0 == value)) {
            ("cipher-algo", _, Some(found)) => cipher = found,
            ("s2k-digest-algo", ..) => hash = Hash::named(value)?,
            ("s2k-count", ..) => {
                let wanted = value.parse().unwrap_or(usize::MAX);
                count = (0..=u8::MAX)
                    .find(|count| hashed_bytes(*count) >= wanted)
                    .ok_or_else(|| failure("Illegal argument to function"))?;
            }
            // Compression only changes the size of the message.
            ("compress-algo" | "compress-level", ..)
            | ("s2k-mode", "3", _)
            | ("convert-crlf" | "disable-mdc" | "sess-key" | "unicode-mode", "0", _) => {}
            _ => return Err(SqlError::unsupported(format_args!("the option {name}={value}"))),
        }
    }
    check_value_size(call.string(0)?.len() + 128)?;
    let (mut salt, mut start) = ([0; 8], [0; BLOCK_BYTES]);
    call.environment.fill_random(&mut salt);
    call.environment.fill_random(&mut start);
    let kind = if call.argument_type(0)? == SqlType::TEXT { b't' } else { b'b' };
    let literal = packet(LITERAL, &[&[kind, 0, 0, 0, 0, 0], call.string(0)?].concat());
    let mut data = [&start, &start[BLOCK_BYTES - 2..], &literal, &HASH_HEADER].concat();
    data.extend(SHA1.digest(&[&data]));
    let key = derive_key(&hash, &[&salt, call.string(1)?].concat(), hashed_bytes(count), cipher.2)?;
    Aes::new(&key).apply_feedback(&mut data, true)?;
    let derivation = [&[4, cipher.1, 3, hash.number], &salt[..], &[count]].concat();
    Ok(Datum::bytes([packet(KEY, &derivation), packet(PROTECTED, &[&[1], &data[..]].concat())].concat()))
}

pub(super) fn decrypt(call: &FunctionCall<'_>) -> SqlResult<Vec<u8>> {
    if let Some((name, _)) = options(call).find(|option| *option == ("convert-crlf", "1")) {
        return Err(SqlError::unsupported(format_args!("the option {name}=1")));
    }
    let mut message = call.bytes(0)?;
    let (Some((KEY, derivation)), Some((PROTECTED, mut protected))) =
        (take_packet(&mut message), take_packet(&mut message))
    else {
        return Err(corrupt());
    };
    let [1, data @ ..] = &mut protected[..] else { return Err(corrupt()) };
    Aes::new(&message_key(&derivation, call.string(1)?)?).apply_feedback(data, false)?;
    let (hashed, hash) = data.split_last_chunk::<HASH_BYTES>().ok_or_else(corrupt)?;
    let differing_bits =
        SHA1.digest(&[hashed]).iter().zip(hash).fold(0, |bits, (own, given)| bits | own ^ given);
    let content = hashed.strip_suffix(&HASH_HEADER).and_then(|content| content.get(BLOCK_BYTES + 2..));
    let mut inner = content.filter(|_| differing_bits == 0).and_then(|mut content| take_packet(&mut content));
    if let Some((COMPRESSED, compressed)) = &inner {
        inner = take_packet(&mut &decompress(compressed)?[..]);
    }
    match inner.as_ref().map(|(tag, body)| (*tag, &body[..])) {
        Some((LITERAL, [b'b', ..])) if call.result == SqlType::TEXT => Err(failure("Not text data")),
        // A file's name and a time come before the data.
        Some((LITERAL, [_, name_bytes, rest @ ..])) => {
            rest.get(usize::from(*name_bytes) + 4..).map(<[u8]>::to_vec).ok_or_else(corrupt)
        }
        _ => Err(corrupt()),
    }
}

/// Returns the key of the data. The packet may end with a session key, which the derived key has encrypted.
fn message_key(packet: &[u8], password: &[u8]) -> SqlResult<Vec<u8>> {
    let [4, cipher, mode, hash, rest @ ..] = packet else { return Err(corrupt()) };
    let key_bytes = |number: u8| {
        let found = CIPHERS.iter().find(|cipher| cipher.1 == number);
        found.map(|cipher| cipher.2).ok_or_else(|| SqlError::unsupported("a cipher other than AES"))
    };
    let (salt, count, session_key) = match (mode, rest.split_at_checked(8)) {
        (0, _) => (&[][..], 0, rest),
        (1, Some((salt, session_key))) => (salt, 0, session_key),
        (3, Some((salt, [count, session_key @ ..]))) => (salt, hashed_bytes(*count), session_key),
        _ => return Err(corrupt()),
    };
    let key = derive_key(
        &Hash::numbered(*hash).ok_or_else(corrupt)?,
        &[salt, password].concat(),
        count,
        key_bytes(*cipher)?,
    )?;
    let mut session_key = session_key.to_vec();
    Aes::new(&key).apply_feedback(&mut session_key, false)?;
    Ok(session_key.get(1..).map_or(key, <[u8]>::to_vec))
}

fn decompress(packet: &[u8]) -> SqlResult<Vec<u8>> {
    let mut reader: Box<dyn Read> = match packet {
        [0, data @ ..] => Box::new(data),
        [1, data @ ..] => Box::new(DeflateDecoder::new(data)),
        [2, data @ ..] => Box::new(ZlibDecoder::new(data)),
        _ => return Err(failure("Unsupported compression algorithm")),
    };
    let mut bytes = Vec::new();
    while reader.by_ref().take(1 << 16).read_to_end(&mut bytes).map_err(|_| corrupt())? > 0 {
        check_value_size(bytes.len())?;
    }
    Ok(bytes)
}
