//! Defines the limits of the CQL protocol that are not settings. [`protocol_common::ConnectionLimits`] has the limits
//! that all protocols share.

/// Memory that the memory budget counts for each request in flight, in addition to the bytes of its frame. This amount
/// covers the decoded values, the queue entry and the task of a scan. Without the additional bytes, the budget would
/// allow a hundred thousand small requests in flight, because their frames are together no larger than one large frame.
pub(crate) const REQUEST_OVERHEAD_BYTES: usize = 2048;

/// Maximum value of [`crate::Settings::max_frame_bytes`], in bytes. The protocol allows no larger frames.
pub(crate) const FRAME_BYTES_CEILING: usize = 256 << 20;

/// Maximum number of requests in flight on one connection. At this number, the server stops reading from the connection
/// until some requests are answered, and TCP flow control slows the client down. The limit is higher than the number of
/// requests that a client needs to keep the write-ahead log busy. The limit is low enough that a client which does not
/// read its responses cannot make the server prepare many thousands of responses.
pub(crate) const REQUESTS_PER_CONNECTION: usize = 2048;

/// Maximum number of prepared statements that the server keeps. Beyond this number, or beyond [`PREPARED_BYTES`], the
/// least recently used statements are removed. A client that executes a removed statement gets an error that tells its
/// driver to prepare the statement again.
pub(crate) const PREPARED_STATEMENTS: usize = 10_000;
/// Maximum total length of the texts of all prepared statements, in bytes. A plan may need more than 60 times as much
/// memory as its text.
pub(crate) const PREPARED_BYTES: usize = 4 << 20;

/// Maximum total length of the texts in the plan cache, in bytes. See [`PREPARED_BYTES`] for the size of a plan.
pub(crate) const PLAN_CACHE_BYTES: usize = 1 << 20;
/// Maximum length of a statement in the plan cache, in bytes. Longer statements are not cached, because they are
/// unlikely to be sent twice.
pub(crate) const CACHED_TEXT_BYTES_MAX: usize = 4 << 10;

/// Maximum size of a request that a worker thread decodes and plans, in bytes. This takes about a millisecond.
pub(crate) const SHORT_FRAME_BYTES: usize = 64 << 10;

/// Maximum length of a statement that a worker thread executes, in bytes. A short request may execute a long statement.
pub(crate) const SHORT_TEXT_BYTES: usize = 16 << 10;

/// Memory for all requests on compute threads together, in bytes. The longest statement needs about a third of it.
pub(crate) const LONG_WORK_BYTES: usize = 384 << 20;
