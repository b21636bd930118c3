//! Converts text between UTF-8 and the character sets that have one byte for each character.

use encoding_rs::{Encoding, mem};

use crate::{SqlError, SqlResult, SqlState};

/// PostgreSQL's names of character sets, each with its standard name. Sets that PostgreSQL maps differently from the
/// standard are left out.
const NAMES: [(&str, &str); 23] = [
    ("LATIN1", "iso88591"),
    ("LATIN2", "iso88592"),
    ("LATIN3", "iso88593"),
    ("LATIN4", "iso88594"),
    ("LATIN6", "iso885910"),
    ("LATIN7", "iso885913"),
    ("LATIN8", "iso885914"),
    ("LATIN9", "iso885915"),
    ("ISO_8859_5", "iso88595"),
    ("ISO_8859_6", "iso88596"),
    ("ISO_8859_7", "iso88597"),
    ("ISO_8859_8", "iso88598"),
    ("KOI8R", "koi8"),
    ("WIN866", "cp866"),
    ("WIN874", "dos-874"),
    ("WIN1250", "cp1250"),
    ("WIN1251", "cp1251"),
    ("WIN1252", "cp1252"),
    ("WIN1253", "cp1253"),
    ("WIN1254", "cp1254"),
    ("WIN1256", "cp1256"),
    ("WIN1257", "cp1257"),
    ("WIN1258", "cp1258"),
];

/// A character set other than UTF-8. Its first half is ASCII.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Charset {
    name: &'static str,
    /// `None` for Latin-1, which the library takes for the larger set of Windows.
    encoding: Option<&'static Encoding>,
}

impl Charset {
    /// Returns the character set with this name, or `None` for UTF-8.
    ///
    /// # Errors
    /// 0A000 for any other name.
    pub fn named(given: &str) -> SqlResult<Option<Charset>> {
        let plain = |name: &str| name.to_ascii_lowercase().replace(['-', '_'], "").replace("windows", "win");
        let wanted = plain(given);
        if matches!(&*wanted, "utf8" | "unicode" | "sqlascii") {
            return Ok(None);
        }
        let found = NAMES.into_iter().find(|(name, label)| plain(name) == wanted || *label == wanted);
        let (name, label) =
            found.ok_or_else(|| SqlError::unsupported(format_args!("encoding \"{given}\"")))?;
        let encoding = Encoding::for_label(label.as_bytes()).expect("the library knows each label");
        Ok(Some(Charset { name, encoding: (name != "LATIN1").then_some(encoding) }))
    }

    /// Converts bytes of this set to text.
    ///
    /// # Errors
    /// 22P05 if a byte stands for no character.
    pub fn decode(self, bytes: &[u8]) -> SqlResult<String> {
        self.try_decode(bytes).ok_or_else(|| {
            let wrong = bytes.chunks(1).find(|byte| self.try_decode(byte).is_none());
            untranslatable(wrong.unwrap_or_default(), self.name, "UTF8")
        })
    }

    /// Converts text to bytes of this set.
    ///
    /// # Errors
    /// 22P05 if the set lacks a character.
    pub fn encode(self, text: &str) -> SqlResult<Vec<u8>> {
        self.try_encode(text).ok_or_else(|| {
            let wrong = text.matches(|_| true).find(|character| self.try_encode(character).is_none());
            untranslatable(wrong.unwrap_or_default().as_bytes(), "UTF8", self.name)
        })
    }

    fn try_decode(self, bytes: &[u8]) -> Option<String> {
        let Some(encoding) = self.encoding else { return Some(mem::decode_latin1(bytes).into_owned()) };
        let text = encoding.decode_without_bom_handling_and_without_replacement(bytes)?;
        (!self.has_unassigned(&text)).then(|| text.into_owned())
    }

    fn try_encode(self, text: &str) -> Option<Vec<u8>> {
        let Some(encoding) = self.encoding else {
            return mem::is_str_latin1(text).then(|| mem::encode_latin1_lossy(text).into_owned());
        };
        let (bytes, _, has_unmappable) = encoding.encode(text);
        (!has_unmappable && !self.has_unassigned(text)).then(|| bytes.into_owned())
    }

    /// Returns whether `text` has a control character that the library gives to a byte which Windows has not assigned.
    fn has_unassigned(self, text: &str) -> bool {
        self.name.starts_with("WIN") && text.contains(|character| ('\u{80}'..='\u{9f}').contains(&character))
    }
}

fn untranslatable(character: &[u8], from: &str, to: &str) -> SqlError {
    let bytes = String::from_iter(character.iter().map(|byte| format!(" 0x{byte:02x}")));
    let message = format!(
        "character with byte sequence{bytes} in encoding \"{from}\" has no equivalent in encoding \"{to}\""
    );
    SqlError::new(SqlState::UNTRANSLATABLE_CHARACTER, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_assigned_byte_of_each_set_comes_back() -> SqlResult<()> {
        for (name, _) in NAMES {
            let charset = Charset::named(name)?.expect("no name stands for UTF-8");
            let assigned = Vec::from_iter((0..=255).filter(|byte| charset.decode(&[*byte]).is_ok()));
            assert!(assigned.len() > 200, "{name}");
            assert_eq!(charset.encode(&charset.decode(&assigned)?)?, assigned, "{name}");
        }
        Ok(())
    }
}
