//! Lists the classes of messages, each of which has its own order and its own window.

/// Class of a message. Messages of one class stay in order; there is no order between classes. Rows, batches, chunks and
/// bulk messages never delay the other classes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum MessageClass {
    /// Votes, heartbeats of nodes, and read indexes. These messages are small, and a late one can cause an election.
    Control,
    /// Append requests and responses, and forwarded proposals.
    Log,
    /// Reads and writes of rows, with their answers.
    Rows,
    /// Append requests of the partitions of topics.
    Batches,
    /// Snapshots.
    Bulk,
    /// Writes and reads of the chunks of objects, with their answers.
    Chunks,
}

impl MessageClass {
    /// All classes, the most urgent first.
    pub const ALL: [MessageClass; 6] = [
        MessageClass::Control,
        MessageClass::Log,
        MessageClass::Rows,
        MessageClass::Batches,
        MessageClass::Bulk,
        MessageClass::Chunks,
    ];
}
