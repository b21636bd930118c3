//! Defines the Protocol Buffers messages, with the fields that Holdfast reads or writes.
//!
//! A `required` field is always written, as Java's parser demands, and is zero if a client leaves it out. Lists of
//! messages from clients are lists of bytes, so that decoding takes little memory.

use protocol_common::messages;

// Hadoop's IPC.
messages! {
    CallHeader { required sint32 call_id = 3; required bytes client_id = 4; optional sint32 retry_count = 5; }
    MethodHeader { required string method = 1; required string protocol = 2; }
    ResponseHeader {
        required uint32 call_id = 1;
        required uint32 status = 2;
        required uint32 version = 3;
        optional string exception = 4;
        optional string message = 5;
        optional uint32 detail = 6;
        required bytes client_id = 7;
        optional sint32 retry_count = 8;
    }
    UserInformation { required string effective_user = 1; }
    IpcContext { required message(UserInformation) user = 2; }
    SaslAuth {
        required string method = 1;
        required string mechanism = 2;
        required string protocol = 3;
        required string server_id = 4;
        required bytes challenge = 5;
    }
    Sasl { required uint32 state = 2; optional bytes token = 3; optional message(SaslAuth) auth = 4; }
    Token { required bytes identifier = 1; required bytes password = 2; required string kind = 3; required string service = 4; }
}

// Files and blocks.
messages! {
    Mode { required uint32 bits = 1; }
    Block { required string pool = 1; required uint64 id = 2; required uint64 generation = 3; required uint64 size = 4; }
    DatanodeId {
        required string address = 1;
        required string host_name = 2;
        required string uuid = 3;
        required uint32 transfer_port = 4;
        required uint32 http_port = 5;
        required uint32 ipc_port = 6;
    }
    Datanode { required message(DatanodeId) id = 1; required string rack = 8; }
    LocatedBlock {
        required message(Block) block = 1;
        required uint64 offset = 2;
        repeated message(Datanode) nodes = 3;
        required bool is_corrupt = 4;
        required message(Token) token = 5;
        repeated uint32 storage_types = 7;
        repeated string storage_ids = 8;
    }
    LocatedBlocks {
        required uint64 size = 1;
        repeated message(LocatedBlock) blocks = 2;
        required bool is_open = 3;
        optional message(LocatedBlock) last = 4;
        required bool is_last_complete = 5;
    }
    Status {
        required uint32 kind = 1;
        required string name = 2;
        required uint64 size = 3;
        required message(Mode) mode = 4;
        required string owner = 5;
        required string group = 6;
        required uint64 modified_ms = 7;
        required uint64 accessed_ms = 8;
        required uint32 replication = 10;
        required uint64 block_bytes = 11;
        optional message(LocatedBlocks) locations = 12;
        required uint64 file_id = 13;
    }
    /// The identifier of a block token. Only Holdfast reads it.
    BlockGrant {
        required uint64 until_ms = 1;
        required uint64 role = 2;
        required string user = 3;
        required string pool = 4;
        required uint64 block_bytes = 5;
        optional message(ReadGrant) read = 6;
        optional message(WriteGrant) write = 7;
    }
    /// Allows reading all blocks of a file that has `size` bytes.
    ReadGrant { required string path = 1; required uint64 size = 2; }
    /// Allows writing one block. `writer` is the node that stores the bytes if the client sends them to several.
    WriteGrant { required string holder = 1; required uint64 block_id = 2; required uint64 generation = 3; optional uint64 writer = 4; }
}

// Arguments of the methods of `ClientProtocol`.
messages! {
    /// The arguments of a method that needs only its first one: a path, or the name of a client.
    Text { required string text = 1; }
    /// A path with a number: a replication factor, a length, or an access mode.
    PathAndNumber { required string path = 1; required uint64 number = 2; }
    GetVisibleLength { required message(Block) block = 1; }
    GetBlockLocations { required string path = 1; required uint64 offset = 2; required uint64 length = 3; }
    Create {
        required string path = 1;
        required message(Mode) mode = 2;
        required string holder = 3;
        required uint32 flags = 4;
        required bool makes_parents = 5;
        required uint64 block_bytes = 7;
        required string erasure_coding = 10;
    }
    Append { required string path = 1; required string holder = 2; }
    AddBlock {
        required string path = 1;
        required string holder = 2;
        optional message(Block) previous = 3;
        repeated bytes excluded = 4;
        required uint64 file_id = 5;
    }
    GetAdditionalDatanode { required message(Block) block = 2; repeated bytes nodes = 3; required string holder = 6; }
    UpdateBlockForPipeline { required message(Block) block = 1; required string holder = 2; }
    Complete { required string path = 1; required string holder = 2; optional message(Block) last = 3; required uint64 file_id = 4; }
    Fsync { required string path = 1; required string holder = 2; required uint64 file_id = 4; }
    Concat { required string target = 1; repeated string sources = 2; }
    Rename { required string from = 1; required string to = 2; required bool overwrites = 3; }
    Delete { required string path = 1; required bool is_recursive = 2; }
    Mkdirs { required string path = 1; required message(Mode) mode = 2; required bool makes_parents = 3; }
    GetListing { required string path = 1; required string after = 2; required bool needs_locations = 3; }
    SetPermission { required string path = 1; required message(Mode) mode = 2; }
    SetOwner { required string path = 1; optional string owner = 2; optional string group = 3; }
    SetErasureCodingPolicy { required string policy = 2; }
    SetTimes { required string path = 1; required uint64 modified_ms = 2; required uint64 accessed_ms = 3; }
}

// Their results.
messages! {
    Flag { required bool value = 1; }
    Number { required uint64 value = 1; }
    StatusResult { optional message(Status) status = 1; }
    BlockResult { required message(LocatedBlock) block = 1; }
    BlocksResult { required message(LocatedBlocks) locations = 1; }
    AppendResult { optional message(LocatedBlock) last = 1; required message(Status) status = 2; }
    Listing { repeated message(Status) entries = 1; required uint32 remaining = 2; }
    ListingResult { optional message(Listing) listing = 1; }
    ContentSummary {
        required uint64 bytes = 1;
        required uint64 files = 2;
        required uint64 directories = 3;
        required uint64 quota = 4;
        required uint64 used_bytes = 5;
        required uint64 space_quota = 6;
    }
    SummaryResult { required message(ContentSummary) summary = 1; }
    QuotaUsage { required uint64 names = 1; required uint64 quota = 2; required uint64 used_bytes = 3; required uint64 space_quota = 4; }
    UsageResult { required message(QuotaUsage) usage = 1; }
    Space {
        required uint64 total_bytes = 1;
        required uint64 used_bytes = 2;
        required uint64 free_bytes = 3;
        required uint64 under_replicated = 4;
        required uint64 corrupt = 5;
        required uint64 missing = 6;
    }
    Defaults {
        required uint64 block_bytes = 1;
        required uint32 bytes_per_checksum = 2;
        required uint32 packet_bytes = 3;
        required uint32 replication = 4;
        required uint32 buffer_bytes = 5;
        required uint32 checksum_kind = 8;
    }
    Zones { required bool has_more = 2; }
    DefaultsResult { required message(Defaults) defaults = 1; }
}

// `DataTransferProtocol`.
messages! {
    BaseHeader { required message(Block) block = 1; required message(Token) token = 2; }
    OperationHeader { required message(BaseHeader) base = 1; }
    Checksum { required uint32 kind = 1; required uint32 bytes_per_checksum = 2; }
    ReadBlock { required message(OperationHeader) header = 1; required uint64 offset = 2; required uint64 length = 3; }
    WriteBlock { required message(OperationHeader) header = 1; repeated bytes targets = 2; required message(Checksum) checksum = 9; }
    TransferBlock { required message(OperationHeader) header = 1; }
    BlockChecksum { required message(BaseHeader) base = 1; required message(Number) kind = 2; }
    BlockChecksumResult {
        required uint32 bytes_per_checksum = 1;
        required uint64 checksums = 2;
        required bytes value = 3;
        required uint32 checksum_kind = 4;
        required message(Number) kind = 5;
    }
    ReadStart { required message(Checksum) checksum = 1; required uint64 offset = 2; }
    /// Answers an operation. Go's client 2.4 waits for five bytes, which the empty `bad_node` completes.
    OperationResult {
        required uint32 status = 1;
        required string bad_node = 2;
        optional message(BlockChecksumResult) block_checksum = 3;
        optional message(ReadStart) read = 4;
        optional string message = 5;
    }
    PacketHeader {
        required sfixed64 offset = 1;
        required sfixed64 number = 2;
        required bool is_last = 3;
        required sfixed32 size = 4;
        optional bool syncs = 5;
    }
}

/// Acknowledges a packet, with a status for each node of the pipeline.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub(crate) struct Ack {
    #[prost(sint64, required, tag = 1)]
    pub(crate) number: i64,
    #[prost(uint32, repeated, packed = "false", tag = 2)]
    pub(crate) statuses: Vec<u32>,
}
