//! Messages with which a client begins: versions, logins, and the nodes of the cluster.

use bytes::Bytes;

use crate::{
    errors::ErrorCode,
    wire::{Encode, Writer},
};

requests! {
    ApiVersionsRequest {
        client_software_name: String [3..],
        client_software_version: String [3..],
    }
    SaslHandshakeRequest {
        mechanism: String,
    }
    SaslAuthenticateRequest {
        auth_bytes: Bytes,
    }
    MetadataRequest {
        topics: Option<Vec<MetadataRequestTopic>>,
        allow_auto_topic_creation: bool [4..] = true,
        include_cluster_authorized_operations: bool [8..=10],
        include_topic_authorized_operations: bool [8..],
    }
    MetadataRequestTopic {
        topic_id: u128 [10..],
        name: Option<String>,
    }
    DescribeClusterRequest {
        include_cluster_authorized_operations: bool,
        endpoint_type: i8 [1..] = 1,
        include_fenced_brokers: bool [2..],
    }
}

/// The only response with tagged fields.
pub(crate) struct ApiVersionsResponse {
    pub(crate) error_code: ErrorCode,
    pub(crate) api_keys: Vec<ApiVersion>,
    /// The features that are supported and finalized. Each must have a single version, because the list of finalized
    /// features has the two bounds in the opposite order.
    pub(crate) features: Vec<Feature>,
}

/// Epoch of the finalized features. It must rise when they change, or running clients ignore the change.
const FEATURES_EPOCH: i64 = 1;

impl Encode for ApiVersionsResponse {
    fn encode(&self, writer: &mut Writer<'_>) {
        self.error_code.encode(writer);
        self.api_keys.encode(writer);
        if writer.version >= 1 {
            // The throttle time.
            0_i32.encode(writer);
        }
        writer.tagged_fields(&[&self.features, &FEATURES_EPOCH, &self.features]);
    }

    fn max_field_bytes(&self) -> usize {
        // The constant is for the numbers, and for the tags with their lengths.
        64 + self.api_keys.max_field_bytes() + 2 * self.features.max_field_bytes()
    }
}

responses! {
    Feature {
        name: String,
        min_version: i16,
        max_version: i16,
    }
    ApiVersion {
        api_key: i16,
        min_version: i16,
        max_version: i16,
    }
    SaslHandshakeResponse {
        error_code: ErrorCode,
        mechanisms: Vec<String>,
    }
    SaslAuthenticateResponse {
        error_code: ErrorCode,
        error_message: Option<String>,
        auth_bytes: Bytes,
        session_lifetime_ms: i64 [1..],
    }
    MetadataResponse {
        throttle_time_ms: i32 [3..],
        brokers: Vec<MetadataResponseBroker>,
        cluster_id: Option<String> [2..],
        controller_id: i32 [1..] = -1,
        topics: Vec<MetadataResponseTopic>,
        cluster_authorized_operations: i32 [8..=10] = i32::MIN,
        error_code: ErrorCode [13..],
    }
    MetadataResponseBroker {
        node_id: i32,
        host: String,
        port: i32,
        rack: Option<String> [1..],
    }
    MetadataResponseTopic {
        error_code: ErrorCode,
        name: Option<String>,
        topic_id: u128 [10..],
        is_internal: bool [1..],
        partitions: Vec<MetadataResponsePartition>,
        topic_authorized_operations: i32 [8..] = i32::MIN,
    }
    MetadataResponsePartition {
        error_code: ErrorCode,
        partition_index: i32,
        leader_id: i32,
        leader_epoch: i32 [7..] = -1,
        replica_nodes: Vec<i32>,
        isr_nodes: Vec<i32>,
        offline_replicas: Vec<i32> [5..],
    }
    DescribeClusterResponse {
        throttle_time_ms: i32,
        error_code: ErrorCode,
        error_message: Option<String>,
        endpoint_type: i8 [1..] = 1,
        cluster_id: String,
        controller_id: i32 = -1,
        brokers: Vec<DescribeClusterBroker>,
        cluster_authorized_operations: i32 = i32::MIN,
    }
    DescribeClusterBroker {
        broker_id: i32,
        host: String,
        port: i32,
        rack: Option<String>,
        is_fenced: bool [2..],
    }
}
