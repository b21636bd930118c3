//! Declares the messages that all APIs of Google share.

use protocol_common::messages;

messages! {
    /// A `google.protobuf.Timestamp` or a `google.protobuf.Duration`. Both have these fields.
    Timestamp { singular int64 seconds = 1; singular int32 nanos = 2; }
    Any { singular string type_url = 1; singular shared_bytes value = 2; }
    FieldMask { repeated string paths = 1; }
    /// A `google.rpc.Status`.
    RpcStatus { singular int32 code = 1; singular string message = 2; repeated message(Any) details = 3; }
    RetryInfo { optional message(Timestamp) retry_delay = 1; }
    ResourceInfo { singular string resource_type = 1; singular string resource_name = 2; }
    Operation {
        singular string name = 1;
        optional message(Any) metadata = 2;
        singular bool done = 3;
        optional message(RpcStatus) error = 4;
        optional message(Any) response = 5;
    }
    ListOperationsRequest {
        singular string filter = 1;
        singular int32 page_size = 2;
        singular string page_token = 3;
        singular string name = 4;
    }
    /// Any request of which only the name of its resource matters.
    NameRequest { singular string name = 1; }
    ListDatabasesRequest {
        singular string parent = 1;
        singular int32 page_size = 3;
        singular string page_token = 4;
    }
    /// A request for the sessions, instances or configurations below a resource.
    ListRequest {
        singular string parent = 1;
        singular int32 page_size = 2;
        singular string page_token = 3;
        singular string filter = 4;
    }
    /// The response to any request for a list. Its items are encoded messages.
    ListResponse { repeated shared_bytes items = 1; singular string next_page_token = 2; }
}

impl Timestamp {
    pub(crate) fn of_micros(micros: u64) -> Option<Timestamp> {
        Some(Timestamp {
            seconds: (micros / 1_000_000).cast_signed(),
            nanos: (micros % 1_000_000 * 1_000) as i32,
        })
    }

    /// Returns the whole microseconds, or `None` if the value is negative or malformed.
    pub(crate) fn micros(&self) -> Option<u64> {
        let nanos = u64::try_from(self.nanos).ok().filter(|nanos| *nanos < 1_000_000_000)?;
        u64::try_from(self.seconds).ok()?.checked_mul(1_000_000)?.checked_add(nanos / 1_000)
    }
}

impl Any {
    /// Wraps a message whose type has this full name.
    pub(crate) fn of(name: &str, message: &impl prost::Message) -> Any {
        Any { type_url: format!("type.googleapis.com/{name}"), value: message.encode_to_vec().into() }
    }
}
