//! Reads the basic notations of the native protocol, such as numbers and strings (section 3 of its specification).

/// The part of a message that has not been read yet. All methods return `None` if the message ends too early.
pub(super) struct Reader<'a>(pub(super) &'a [u8]);

impl<'a> Reader<'a> {
    pub(super) fn take(&mut self, length: usize) -> Option<&'a [u8]> {
        let (head, rest) = self.0.split_at_checked(length)?;
        self.0 = rest;
        Some(head)
    }

    pub(super) fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        self.take(N)?.try_into().ok()
    }

    pub(super) fn short(&mut self) -> Option<u16> {
        self.array().map(u16::from_be_bytes)
    }

    pub(super) fn int(&mut self) -> Option<i32> {
        self.array().map(i32::from_be_bytes)
    }

    /// Reads a number of items. Each item takes at least one byte, so a higher number is invalid.
    pub(super) fn count(&mut self) -> Option<usize> {
        let count = usize::try_from(self.int()?).ok()?;
        (count <= self.0.len()).then_some(count)
    }

    pub(super) fn string(&mut self) -> Option<String> {
        let length = self.short()?;
        String::from_utf8(self.take(length.into())?.to_vec()).ok()
    }

    pub(super) fn strings(&mut self) -> Option<Vec<String>> {
        let count = self.short()?;
        (0..count).map(|_| self.string()).collect()
    }

    /// Reads a keyspace and the name of a table or type in it.
    pub(super) fn full_name(&mut self) -> Option<String> {
        let keyspace = self.string()?;
        Some(format!("{keyspace}.{}", self.string()?))
    }

    /// Reads a value. The inner `None` is null.
    pub(super) fn value(&mut self) -> Option<Option<&'a [u8]>> {
        match usize::try_from(self.int()?) {
            Ok(length) => self.take(length).map(Some),
            Err(_) => Some(None),
        }
    }
}
