//! Encodes a result as one `ResultSet`, or as a stream of `PartialResultSet`s with resume tokens.
//!
//! A client holds rows back until it gets a token. The first messages are small, so that a connection that is cut again and
//! again still makes progress.

mod chunks;

use bytes::Bytes;
use prost::{Message, encoding};
use protocol_common::grpc::Code;

use self::chunks::split_value;
use crate::{
    failure::{Failure, Outcome},
    messages::{PrecommitToken, ResultSetMetadata, ResultSetStats},
    tokens::{ResumePoint, checksum},
    values::ELEMENTS,
    wire::put_bytes,
};

/// Size after which the first message of a stream ends with its row, in bytes. It doubles with each message.
const FIRST_MESSAGE_BYTES: usize = 1 << 10;
/// The size at which that doubling ends. A read-write transaction resumes with messages of this size.
const MESSAGE_BYTES: usize = 32 << 10;
/// Size at which a message ends in the middle of a value. Some clients accept at most 4 MiB.
const MAX_MESSAGE_BYTES: usize = 1 << 20;
/// Maximum size of a result that is not a stream, as in Spanner.
const MAX_WHOLE_BYTES: usize = 10 << 20;

// The fields of both kinds of messages, of a `ResultSet`, and of a `PartialResultSet`.
const METADATA: u32 = 1;
const ROWS_OR_VALUES: u32 = 2;
const WHOLE_STATS: u32 = 3;
const WHOLE_PRECOMMIT_TOKEN: u32 = 5;
const CHUNKED_VALUE: u32 = 3;
const RESUME_TOKEN: u32 = 4;
const STATS: u32 = 5;
const PRECOMMIT_TOKEN: u32 = 8;
const LAST: u32 = 9;

/// One message of a result.
#[derive(Clone, Debug)]
pub(crate) struct ResultMessage {
    pub(crate) encoded: Bytes,
    /// The point in its resume token, if it has one.
    pub(crate) point: Option<ResumePoint>,
}

/// Turns rows into messages.
pub(crate) struct ResultEncoder {
    is_stream: bool,
    /// The scope of the resume tokens.
    scope: u64,
    point: ResumePoint,
    /// The point up to which the client has the rows already.
    resumed_at: Option<ResumePoint>,
    current: Vec<u8>,
    target_bytes: usize,
    /// `true` if only [`ResultEncoder::checkpoint`] makes resume tokens.
    has_checkpoints: bool,
    /// The messages that the caller has not taken yet.
    pub(crate) ready: Vec<ResultMessage>,
}

impl ResultEncoder {
    /// Creates the encoder of a result whose tokens have this `source`.
    pub(crate) fn new(
        is_stream: bool,
        scope: u64,
        source: u64,
        resumed_at: Option<ResumePoint>,
    ) -> ResultEncoder {
        let point = ResumePoint { source, ..ResumePoint::default() };
        ResultEncoder {
            is_stream,
            scope,
            point,
            resumed_at,
            current: Vec::new(),
            target_bytes: FIRST_MESSAGE_BYTES,
            has_checkpoints: false,
            ready: Vec::new(),
        }
    }

    pub(crate) fn rows(&self) -> u64 {
        self.point.rows
    }

    /// Begins the first message. In a read-write transaction, it has a precommit token.
    pub(crate) fn begin(&mut self, metadata: &ResultSetMetadata, precommit_token: Option<&PrecommitToken>) {
        if self.resumed_at.is_none() {
            put_bytes(METADATA, &metadata.encode_to_vec(), &mut self.current);
        }
        if let Some(token) = precommit_token {
            put_bytes(
                if self.is_stream { PRECOMMIT_TOKEN } else { WHOLE_PRECOMMIT_TOKEN },
                &token.encode_to_vec(),
                &mut self.current,
            );
        }
    }

    /// Adds a row of encoded values, unless the client has it already.
    pub(crate) fn add_row(&mut self, values: Vec<Vec<u8>>) -> Outcome<()> {
        self.point.rows += 1;
        if !self.is_stream {
            return self.add_whole_row(&values);
        }
        self.point.digest =
            self.point.digest.wrapping_add(checksum(&Vec::from_iter(values.iter().map(Vec::as_slice))));
        if let Some(resumed_at) = self.resumed_at {
            self.resumed_at.take_if(|resumed_at| *resumed_at == self.point);
            return if self.resumed_at.is_none() || self.point.rows < resumed_at.rows {
                Ok(())
            } else {
                Err(changed_rows())
            };
        }
        for value in values {
            let pieces = split_value(value, MAX_MESSAGE_BYTES)?;
            for (number, piece) in pieces.iter().enumerate() {
                if self.current.len() >= MAX_MESSAGE_BYTES {
                    self.end_message(None);
                }
                put_bytes(ROWS_OR_VALUES, piece, &mut self.current);
                if number + 1 < pieces.len() {
                    encoding::bool::encode(CHUNKED_VALUE, &true, &mut self.current);
                    self.end_message(None);
                }
            }
        }
        if self.current.len() >= self.target_bytes && !self.has_checkpoints {
            put_bytes(RESUME_TOKEN, &self.point.encode(self.scope), &mut self.current);
            self.end_message(Some(self.point));
        }
        Ok(())
    }

    /// Lets a result that has begun resume at checkpoints, and skip no rows.
    pub(crate) fn use_checkpoints(&mut self) {
        (self.has_checkpoints, self.resumed_at) = (true, None);
    }

    /// Ends a message with a resume token that has this `source`.
    pub(crate) fn checkpoint(&mut self, source: u64) {
        let point = ResumePoint { source, ..ResumePoint::default() };
        put_bytes(RESUME_TOKEN, &point.encode(self.scope), &mut self.current);
        self.end_message(Some(point));
    }

    fn add_whole_row(&mut self, values: &[Vec<u8>]) -> Outcome<()> {
        if self.current.len() + values.iter().map(Vec::len).sum::<usize>() > MAX_WHOLE_BYTES {
            let message = format!(
                "the result has more than {MAX_WHOLE_BYTES} bytes; use ExecuteStreamingSql or StreamingRead"
            );
            return Err(Failure::new(Code::FailedPrecondition, message));
        }
        let mut row = Vec::new();
        values.iter().for_each(|value| put_bytes(ELEMENTS, value, &mut row));
        put_bytes(ROWS_OR_VALUES, &row, &mut self.current);
        Ok(())
    }

    /// Ends the last message.
    pub(crate) fn finish(&mut self, stats: Option<ResultSetStats>) -> Outcome<()> {
        if self.resumed_at.is_some() {
            return Err(changed_rows());
        }
        if let Some(stats) = stats {
            put_bytes(
                if self.is_stream { STATS } else { WHOLE_STATS },
                &stats.encode_to_vec(),
                &mut self.current,
            );
        }
        if self.is_stream {
            encoding::bool::encode(LAST, &true, &mut self.current);
        }
        self.end_message(None);
        Ok(())
    }

    fn end_message(&mut self, point: Option<ResumePoint>) {
        // A row of many messages also ends with a token.
        self.target_bytes = if point.is_some() {
            (2 * self.target_bytes).clamp(FIRST_MESSAGE_BYTES, MESSAGE_BYTES)
        } else {
            0
        };
        self.ready.push(ResultMessage { encoded: std::mem::take(&mut self.current).into(), point });
    }
}

/// Returns the error for a query that has run again, and has not begun with the rows that the client has.
fn changed_rows() -> Failure {
    let message = "the result cannot be resumed, because the query now begins with other rows; order them, and avoid volatile functions";
    Failure::new(Code::FailedPrecondition, message)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::values::WireValue;

    fn encode(
        numbers: impl Iterator<Item = u32>,
        resumed_at: Option<ResumePoint>,
    ) -> Outcome<Vec<ResultMessage>> {
        let mut encoder = ResultEncoder::new(true, 1, 2, resumed_at);
        numbers
            .into_iter()
            .try_for_each(|number| encoder.add_row(vec![WireValue::Text(&number.to_string()).encode()]))?;
        encoder.finish(None).map(|()| encoder.ready)
    }

    fn values(messages: &[ResultMessage]) -> Vec<&[u8]> {
        messages
            .iter()
            .flat_map(|message| crate::wire::repeated(&message.encoded, ROWS_OR_VALUES))
            .map(Result::unwrap)
            .collect()
    }

    #[test]
    fn a_resumed_result_has_exactly_the_remaining_rows_or_fails() {
        let whole = encode(0..2_000, None).unwrap();
        assert!(whole.len() > 3);
        for (number, message) in whole[..whole.len() - 1].iter().enumerate() {
            assert_eq!(values(&encode(0..2_000, message.point).unwrap()), values(&whole[number + 1..]));
            assert!(encode((0..2_000).rev(), message.point).is_err() && encode(0..5, message.point).is_err());
        }
    }
}
