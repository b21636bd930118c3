//! Lists the APIs with their versions, and begins the execution of a request.
//!
//! Each API has the versions that Kafka 4.3 has. What is not in [`APIS`] is not announced, and ends the connection.

mod acls;
mod admin;
mod call;
mod cluster_admin;
mod consumers;
pub(crate) mod counted_read;
mod fetch;
mod group_admin;
mod implicit_add;
mod list_offsets;
mod login;
mod membership;
mod metadata;
mod mixed_groups;
mod offsets;
mod offsets_records;
mod produce;
mod produce_check;
mod quotas;
mod reassignments;
mod share_admin;
mod share_delivery;
mod share_fetch;
mod share_members;
mod transaction_admin;
mod transactions;
mod users;

use std::{ops::RangeInclusive, sync::Arc};

use bytes::{BufMut, Bytes};
use core_types::DecodeError;
use protocol_common::{BoxFuture, FailureKind, OperationMetrics, RequestTimer};
use runtime::panics;

pub(crate) use self::call::Response;
use self::call::{Call, respond};
use crate::{
    NAME,
    client::Client,
    errors::ErrorCode,
    messages::{ApiVersion, ApiVersionsRequest, ApiVersionsResponse, Feature},
    request_work::RequestWork,
    wire::{Encode, Reader, UncopiedPieces, Writer},
};

const PRODUCE: i16 = 0;
const API_VERSIONS: i16 = 18;
/// The APIs that a client may use before its login.
const BEFORE_LOGIN: [i16; 3] = [API_VERSIONS, 17, 36];
/// The APIs for the records of partitions. If they fail, clients ask for the leaders by themselves.
const FOR_RECORDS: [i16; 7] = [PRODUCE, 1, 2, 21, 23, 78, 79];
/// The APIs that wait on purpose, for records or for the other members of a group.
const WAITING: [i16; 4] = [1, 11, 14, 78];
const NEVER: i16 = i16::MAX;

/// Limits of a request that a worker thread executes: its size, and its [`Reader::cost`].
const SHORT_REQUEST_BYTES: usize = 4 << 20;
const SHORT_COST: usize = 4096;
/// Cost above which a request first lets the other connections of its worker thread run.
const YIELDING_COST: usize = 256;
/// A request with fewer bytes for each element holds back the next one. An element takes far more memory than that, and
/// the connection limits only the bytes of its requests in flight.
const PIPELINED_ELEMENT_BYTES: usize = 16;

/// Begins a decoded request, and returns its future response.
type Start = BoxFuture<BoxFuture<Response>>;

struct Api {
    key: i16,
    name: &'static str,
    versions: RangeInclusive<i16>,
    /// First flexible version.
    flexible_from: i16,
    /// Decodes the body of a request.
    decode: fn(Call, &mut Reader) -> Result<Start, DecodeError>,
}

/// Defines [`APIS`]. A row has the key, the name, the versions, the first flexible version, and the function.
/// A second function prepares the request for the first one. The connection does nothing else meanwhile.
macro_rules! apis {
    ($($key:expr, $name:literal, $versions:expr, $flexible_from:expr, $execute:path $(, after $prepare:path)?;)*) => {
        static APIS: &[Api] = &[$(Api {
            key: $key,
            name: $name,
            versions: $versions,
            flexible_from: $flexible_from,
            decode: |call, reader| {
                let request = reader.read()?;
                #[allow(clippy::async_yields_async, reason = "the connection awaits the two steps at different times")]
                Ok(Box::pin(async move {
                    panics::inject("kafka handler");
                    $(let request = $prepare(&call, request).await;)?
                    Box::pin($execute(call, request)) as BoxFuture<Response>
                }))
            },
        }),*];
    };
}

apis! {
    PRODUCE, "Produce", 3..=13, 9, produce::produce, after produce_check::check;
    1, "Fetch", 4..=18, 12, fetch::fetch;
    2, "ListOffsets", 1..=11, 6, list_offsets::list_offsets;
    3, "Metadata", 0..=13, 9, metadata::metadata;
    8, "OffsetCommit", 2..=10, 8, offsets::offset_commit;
    9, "OffsetFetch", 1..=10, 6, offsets::offset_fetch;
    10, "FindCoordinator", 0..=6, 3, membership::find_coordinator;
    11, "JoinGroup", 0..=9, 6, membership::join_group;
    12, "Heartbeat", 0..=4, 4, membership::heartbeat;
    13, "LeaveGroup", 0..=5, 4, membership::leave_group;
    14, "SyncGroup", 0..=5, 4, membership::sync_group;
    15, "DescribeGroups", 0..=6, 5, group_admin::describe_groups;
    16, "ListGroups", 0..=5, 3, group_admin::list_groups;
    17, "SaslHandshake", 0..=1, NEVER, login::sasl_handshake;
    API_VERSIONS, "ApiVersions", 0..=4, 3, api_versions;
    19, "CreateTopics", 2..=7, 5, admin::create_topics;
    20, "DeleteTopics", 1..=6, 4, admin::delete_topics;
    21, "DeleteRecords", 0..=2, 2, admin::delete_records;
    22, "InitProducerId", 0..=5, 2, transactions::init_producer_id;
    23, "OffsetForLeaderEpoch", 2..=4, 4, list_offsets::offset_for_leader_epoch;
    24, "AddPartitionsToTxn", 0..=5, 3, transactions::add_partitions_to_txn;
    25, "AddOffsetsToTxn", 0..=4, 3, transactions::add_offsets_to_txn;
    26, "EndTxn", 0..=5, 3, transactions::end_txn;
    27, "WriteTxnMarkers", 1..=2, 1, transaction_admin::write_txn_markers;
    28, "TxnOffsetCommit", 0..=5, 3, transactions::txn_offset_commit;
    29, "DescribeAcls", 1..=3, 2, acls::describe_acls;
    30, "CreateAcls", 1..=3, 2, acls::create_acls;
    31, "DeleteAcls", 1..=3, 2, acls::delete_acls;
    32, "DescribeConfigs", 1..=4, 4, admin::describe_configs;
    33, "AlterConfigs", 0..=2, 2, admin::alter_configs;
    35, "DescribeLogDirs", 1..=5, 2, cluster_admin::describe_log_dirs;
    36, "SaslAuthenticate", 0..=2, 2, login::sasl_authenticate;
    37, "CreatePartitions", 0..=3, 2, admin::create_partitions;
    42, "DeleteGroups", 0..=2, 2, group_admin::delete_groups;
    43, "ElectLeaders", 0..=2, 2, reassignments::elect_leaders;
    44, "IncrementalAlterConfigs", 0..=1, 1, admin::incremental_alter_configs;
    45, "AlterPartitionReassignments", 0..=1, 0, reassignments::alter_partition_reassignments;
    46, "ListPartitionReassignments", 0..=0, 0, reassignments::list_partition_reassignments;
    47, "OffsetDelete", 0..=0, NEVER, offsets::offset_delete;
    48, "DescribeClientQuotas", 0..=1, 1, quotas::describe_client_quotas;
    49, "AlterClientQuotas", 0..=1, 1, quotas::alter_client_quotas;
    50, "DescribeUserScramCredentials", 0..=0, 0, users::describe_user_scram_credentials;
    51, "AlterUserScramCredentials", 0..=0, 0, users::alter_user_scram_credentials;
    55, "DescribeQuorum", 0..=2, 0, cluster_admin::describe_quorum;
    60, "DescribeCluster", 0..=2, 0, metadata::describe_cluster;
    61, "DescribeProducers", 0..=0, 0, transaction_admin::describe_producers;
    65, "DescribeTransactions", 0..=0, 0, transaction_admin::describe_transactions;
    66, "ListTransactions", 0..=2, 0, transaction_admin::list_transactions;
    68, "ConsumerGroupHeartbeat", 0..=1, 0, consumers::consumer_group_heartbeat;
    69, "ConsumerGroupDescribe", 0..=1, 0, consumers::consumer_group_describe;
    74, "ListConfigResources", 0..=1, 0, admin::list_config_resources;
    76, "ShareGroupHeartbeat", 1..=1, 0, share_members::share_group_heartbeat;
    77, "ShareGroupDescribe", 1..=1, 0, share_members::share_group_describe;
    78, "ShareFetch", 1..=2, 0, share_fetch::share_fetch;
    79, "ShareAcknowledge", 1..=2, 0, share_fetch::share_acknowledge;
    90, "DescribeShareGroupOffsets", 0..=1, 0, share_admin::describe_share_group_offsets;
    91, "AlterShareGroupOffsets", 0..=0, 0, share_admin::alter_share_group_offsets;
    92, "DeleteShareGroupOffsets", 0..=0, 0, share_admin::delete_share_group_offsets;
}

/// Returns the key and the newest version of each API.
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) fn newest_versions() -> impl Iterator<Item = (i16, i16)> {
    APIS.iter().map(|api| (api.key, *api.versions.end()))
}

/// Counts the requests of each API, in the order of [`APIS`].
pub(crate) struct Counters(Vec<OperationMetrics>);

impl Counters {
    pub(crate) fn new() -> Counters {
        Counters(APIS.iter().map(|api| OperationMetrics::of(NAME, api.name)).collect())
    }
}

/// The header and the version of a response. The default is version 0 without a header.
#[derive(Clone, Copy, Default)]
pub(crate) struct ResponseFormat {
    pub(crate) version: i16,
    pub(crate) is_flexible: bool,
    correlation_id: Option<i32>,
    has_flexible_header: bool,
    timer: Option<RequestTimer>,
}

impl ResponseFormat {
    /// Appends a response with its length and its header, and ends the timer of its request.
    pub(crate) fn write(self, body: &dyn Encode, out: &mut Vec<u8>, uncopied: Option<&mut UncopiedPieces>) {
        let start = out.len();
        out.put_u32(0);
        self.correlation_id.into_iter().for_each(|id| out.put_i32(id));
        if self.has_flexible_header {
            out.push(0);
        }
        let mut writer = Writer { uncopied, ..Writer::new(out, self.version, self.is_flexible) };
        body.encode(&mut writer);
        self.finish_timer(writer.failure);
        let uncopied_bytes = writer.uncopied.map_or(0, |pieces| pieces.bytes());
        let length = (out.len() + uncopied_bytes - start - 4) as u32;
        out[start..][..4].copy_from_slice(&length.to_be_bytes());
    }

    pub(crate) fn finish_timer(self, failure: Option<FailureKind>) {
        self.timer.into_iter().for_each(|timer| timer.finish(failure));
    }
}

/// A request that has begun. Only a Produce request does anything before its response is polled.
pub(crate) struct Execution {
    pub(crate) response: BoxFuture<Response>,
    pub(crate) format: ResponseFormat,
    pub(crate) work: RequestWork,
    /// `true` if the next request may begin before this one is answered.
    pub(crate) lets_next_begin: bool,
    /// `true` if the client should ask another node next time, if this one is cut off.
    pub(crate) needs_majority: bool,
}

impl Execution {
    /// Creates an execution whose response has version 0.
    fn plain(client: &Arc<Client>, correlation_id: Option<i32>, response: BoxFuture<Response>) -> Execution {
        let format = ResponseFormat { correlation_id, ..ResponseFormat::default() };
        let work = RequestWork::new(client, false);
        Execution { response, format, work, lets_next_begin: false, needs_majority: false }
    }

    /// Creates an execution that ends the connection after the responses to the earlier requests.
    fn dismissal(client: &Arc<Client>) -> Execution {
        let dismissed = client.clone();
        let response = async move {
            dismissed.dismiss();
            None
        };
        Execution::plain(client, None, Box::pin(response))
    }
}

/// Begins to execute a request. A request that is not valid, or that needs too much memory, ends the connection.
pub(crate) async fn begin(client: &Arc<Client>, request: Bytes, counters: &Counters) -> Execution {
    if client.sasl().expects_bare_message() {
        return Execution::plain(client, None, Box::pin(login::bare_message(client.clone(), request)));
    }
    let begun = decode(client, request, counters).await.inspect_err(|error| client.log_closing(error));
    begun.ok().flatten().unwrap_or_else(|| Execution::dismissal(client))
}

/// Decodes and begins a request. Returns `None` as [`RequestWork::run`] does.
async fn decode(
    client: &Arc<Client>,
    request: Bytes,
    counters: &Counters,
) -> Result<Option<Execution>, DecodeError> {
    panics::inject("kafka decoder");
    let (request_bytes, mut reader) = (request.len(), Reader::new(request));
    let (key, version, correlation_id): (i16, i16, i32) = (reader.read()?, reader.read()?, reader.read()?);
    let (api, counter) =
        APIS.iter().zip(&counters.0).find(|(api, _)| api.key == key).ok_or(DecodeError("API"))?;
    if !api.versions.contains(&version) {
        let versions = (key == API_VERSIONS).then(|| list_apis(ErrorCode::UnsupportedVersion));
        let response = versions.ok_or(DecodeError("version of the API"))?;
        return Ok(Some(Execution::plain(client, Some(correlation_id), Box::pin(async { response }))));
    }
    if !BEFORE_LOGIN.contains(&key) && !client.is_admitted() {
        return Err(DecodeError("request without a login"));
    }
    let timer = counter.begin(client.address).untimed_if(WAITING.contains(&key));
    // The client id has the old format in all versions.
    let call = Call { client: client.clone(), version, client_id: reader.read()? };
    let is_flexible = version >= api.flexible_from;
    (reader.version, reader.is_flexible) = (version, is_flexible);
    let mut work = RequestWork::new(client, request_bytes > SHORT_REQUEST_BYTES);
    let decoded = decode_body(api, call, reader, &mut work)
        .await
        .inspect_err(|_| timer.finish(Some(FailureKind::Invalid)))?;
    let Some((start, elements)) = decoded else { return Ok(None) };
    let Some(response) = work.run(start).await else { return Ok(None) };
    let (client, finishing) = (client.clone(), work.clone());
    let may_pipeline = !work.is_long && elements * PIPELINED_ELEMENT_BYTES <= request_bytes;
    Ok(Some(Execution {
        lets_next_begin: client.take_lets_next_begin() && may_pipeline,
        response: Box::pin(async move {
            finishing.run(response).await.unwrap_or_else(|| {
                client.dismiss();
                None
            })
        }),
        format: ResponseFormat {
            version,
            is_flexible,
            correlation_id: Some(correlation_id),
            // A client must be able to read this header before it knows the versions.
            has_flexible_header: is_flexible && key != API_VERSIONS,
            timer: Some(timer),
        },
        work,
        needs_majority: !BEFORE_LOGIN.contains(&key) && !FOR_RECORDS.contains(&key),
    }))
}

/// Returns the start of a request, and the number of its elements. Marks `work` as long if the body is not short.
async fn decode_body(
    api: &'static Api,
    call: Call,
    reader: Reader,
    work: &mut RequestWork,
) -> Result<Option<(Start, usize)>, DecodeError> {
    let read = move |call, reader: &mut Reader| {
        reader.skip_tagged_fields()?;
        Ok(((api.decode)(call, reader)?, reader.elements))
    };
    if !work.is_long {
        let mut short = reader.clone();
        short.max_cost = SHORT_COST;
        let decoded = work.measure(|| read(call.clone(), &mut short));
        if short.cost <= SHORT_COST {
            if short.cost > YIELDING_COST {
                runtime::task::yield_now().await;
            }
            return decoded.map(Some);
        }
        work.is_long = true;
    }
    let mut long = reader;
    work.run(async move { read(call, &mut long) }).await.transpose()
}

async fn api_versions(_: Call, _: ApiVersionsRequest) -> Response {
    list_apis(ErrorCode::None)
}

fn list_apis(error_code: ErrorCode) -> Response {
    let describe = |api: &Api| ApiVersion {
        api_key: api.key,
        // Like Kafka, the server announces versions of Produce that it rejects. Otherwise librdkafka does not compress.
        min_version: if api.key == PRODUCE { 0 } else { *api.versions.start() },
        max_version: *api.versions.end(),
    };
    let features = vec![Feature { name: "transaction.version".to_owned(), min_version: 2, max_version: 2 }];
    respond(ApiVersionsResponse { error_code, api_keys: APIS.iter().map(describe).collect(), features })
}
