//! Enumerations, and the alternatives of each oneof. A type that belongs to one message is in a module named after that
//! message, as in code from `prost-build`.

enumeration! {
    AlarmType { None "NONE" = 0, Nospace "NOSPACE" = 1, Corrupt "CORRUPT" = 2 }
}

pub mod event {
    enumeration! {
        EventType { Put "PUT" = 0, Delete "DELETE" = 1 }
    }
}

pub mod range_request {
    enumeration! {
        SortOrder { None "NONE" = 0, Ascend "ASCEND" = 1, Descend "DESCEND" = 2 }
    }
    enumeration! {
        SortTarget {
            Key "KEY" = 0, Version "VERSION" = 1, Create "CREATE" = 2, Mod "MOD" = 3, Value "VALUE" = 4
        }
    }
}

pub mod request_op {
    use crate::messages::{
        DeleteRangeRequest, FieldType, Kind, PutRequest, RangeRequest, TxnRequest, type_of,
    };

    oneof! {
        Request {
            RangeRequest RequestRange "request_range" = 1;
            PutRequest RequestPut "request_put" = 2;
            DeleteRangeRequest RequestDeleteRange "request_delete_range" = 3;
            TxnRequest RequestTxn "request_txn" = 4;
        }
    }
}

pub mod response_op {
    use crate::messages::{
        DeleteRangeResponse, FieldType, Kind, PutResponse, RangeResponse, TxnResponse, type_of,
    };

    oneof! {
        Response {
            RangeResponse ResponseRange "response_range" = 1;
            PutResponse ResponsePut "response_put" = 2;
            DeleteRangeResponse ResponseDeleteRange "response_delete_range" = 3;
            TxnResponse ResponseTxn "response_txn" = 4;
        }
    }
}

pub mod compare {
    use bytes::Bytes;

    use crate::messages::{FieldType, Kind};

    enumeration! {
        CompareResult { Equal "EQUAL" = 0, Greater "GREATER" = 1, Less "LESS" = 2, NotEqual "NOT_EQUAL" = 3 }
    }
    enumeration! {
        CompareTarget {
            Version "VERSION" = 0, Create "CREATE" = 1, Mod "MOD" = 2, Value "VALUE" = 3, Lease "LEASE" = 4
        }
    }
    oneof! {
        TargetUnion {
            int64 Version "version" = 4;
            int64 CreateRevision "create_revision" = 5;
            int64 ModRevision "mod_revision" = 6;
            bytes Value "value" = 7;
            int64 Lease "lease" = 8;
        }
    }
}

pub mod watch_request {
    use crate::messages::{
        FieldType, Kind, WatchCancelRequest, WatchCreateRequest, WatchProgressRequest, type_of,
    };

    oneof! {
        RequestUnion {
            WatchCreateRequest CreateRequest "create_request" = 1;
            WatchCancelRequest CancelRequest "cancel_request" = 2;
            WatchProgressRequest ProgressRequest "progress_request" = 3;
        }
    }
}

pub mod watch_create_request {
    enumeration! {
        FilterType { Noput "NOPUT" = 0, Nodelete "NODELETE" = 1 }
    }
}

pub mod alarm_request {
    enumeration! {
        AlarmAction { Get "GET" = 0, Activate "ACTIVATE" = 1, Deactivate "DEACTIVATE" = 2 }
    }
}

pub mod downgrade_request {
    enumeration! {
        DowngradeAction { Validate "VALIDATE" = 0, Enable "ENABLE" = 1, Cancel "CANCEL" = 2 }
    }
}

pub mod permission {
    enumeration! {
        Type { Read "READ" = 0, Write "WRITE" = 1, Readwrite "READWRITE" = 2 }
    }
}

pub mod health_check_response {
    enumeration! {
        ServingStatus {
            Unknown "UNKNOWN" = 0, Serving "SERVING" = 1, NotServing "NOT_SERVING" = 2,
            ServiceUnknown "SERVICE_UNKNOWN" = 3
        }
    }
}
