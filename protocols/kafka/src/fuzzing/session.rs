//! Executes a series of requests on a broker that has groups, transactions, users, quotas and topics.

use std::{
    sync::{Arc, LazyLock},
    time::Duration,
};

use api::{Authorizer, Catalog, Store};
use bytes::{Buf, BufMut, Bytes};
use core_types::GroupId;
use futures_util::FutureExt;
use replicated_state::testing::{MemoryState, NoTables, RoleCatalog, TestGroup};
use runtime::{Clock, Entropy, task};
use tokio::runtime::Runtime;

use super::memory_logs::MemoryLogs;
use crate::{
    offsets_topic, ops,
    simulator_access::ManualBrokerSetup,
    wire::{Encode, Writer},
};

/// Time between two requests.
const PAUSE: Duration = Duration::from_secs(2);
/// Number of requests after which the rest of an input is ignored.
const MAX_REQUESTS: usize = 32;

static RUNTIME: LazyLock<Runtime> =
    LazyLock::new(|| task::runtime(1).expect("the system can start a thread"));

/// Returns a request with its length of two bytes. Its correlation id is 0, and its client id is empty.
fn request(key: i16, version: i16, body: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    [10 + body.len() as i16, key, version, 0, 0, 0].into_iter().for_each(|number| out.put_i16(number));
    out.extend_from_slice(body);
    out
}

fn fields(is_flexible: bool, fields: &[&dyn Encode]) -> Vec<u8> {
    let mut out = Vec::new();
    fields.iter().for_each(|field| field.encode(&mut Writer::new(&mut out, 0, is_flexible)));
    out
}

/// Returns series of requests for each kind of group, a transaction and a batch, and one request of each API.
pub(super) fn samples() -> Vec<Vec<u8>> {
    let (name, empty, null) = (&"a".to_owned(), &String::new(), &None::<String>);
    let (groups, data) = (&vec![name.clone()], &Bytes::from_static(b"data"));
    let plain = |key, version, values: &[&dyn Encode]| request(key, version, &fields(false, values));
    let join = |member: &String| plain(11, 4, &[name, &9000, &9000, member, name, &1, name, data]);
    // The first response ends with the id of the member, and an empty array.
    let first = responses(&join(empty)).0.remove(0);
    let member = &String::from_utf8_lossy(&first[24..first.len() - 4]).into_owned();
    let classic = [
        join(empty),
        join(member),
        plain(14, 0, &[name, &1, member, &1, member, data]),
        plain(12, 0, &[name, &1, member]),
        plain(15, 0, &[groups]),
        plain(13, 0, &[name, member]),
        plain(42, 0, &[groups]),
    ];
    let heartbeat = |epoch: i32| {
        let values: [&dyn Encode; 12] =
            [&0_i8, name, name, &epoch, null, null, &9000, groups, &"a.*".to_owned(), null, empty, &0_i8];
        request(68, 1, &fields(true, &values))
    };
    let describe = request(69, 1, &fields(true, &[&0_i8, groups, &true, &0_i8]));
    let subscription = &Bytes::from(fields(false, &[&1_i16, groups, data, &0]));
    let mixed = [
        heartbeat(0),
        plain(11, 4, &[name, &9000, &9000, member, &"consumer".to_owned(), &1, name, subscription]),
        plain(14, 0, &[name, &2, member, &0]),
        plain(12, 0, &[name, &2, member]),
        heartbeat(-1),
    ];
    let flexible = |key, version, values: &[&dyn Encode]| {
        request(key, version, &[&[0], &*fields(true, values), &[0]].concat())
    };
    // The topic has the id 1. The numbers of one byte are lengths of arrays, and ends of structures.
    let acknowledged = |first: i64| {
        fields(true, &[&2_i8, &1_u128, &2_i8, &0, &2_i8, &first, &first, &2_i8, &1_i8, &0_i8, &0_i8, &0_i8])
    };
    let share_fetch = |epoch: i32, topics: &[u8]| {
        let limits = fields(true, &[&0_i8, name, name, &epoch, &0, &0, &9000, &9, &9]);
        request(78, 1, &[&limits, topics, &[1, 0]].concat())
    };
    let share_group = [flexible(76, 1, &[name, name, &0, null, groups]), share_fetch(0, &acknowledged(0))];
    let acknowledge =
        request(79, 1, &[fields(true, &[&0_i8, name, name, &1]), acknowledged(0), vec![0]].concat());
    let fetch = |id: i32, epoch: i32, topic: &str| {
        let session = fields(false, &[&-1, &0, &0, &9000, &0_i8, &id, &epoch]);
        request(
            1,
            7,
            &[session, fields(false, &[&1, &topic.to_owned(), &1, &0, &0_i64, &0_i64, &9000, &0])].concat(),
        )
    };
    let session_id = (&responses(&fetch(0, 0, name)).0[0][14..]).get_i32();
    let commit = plain(8, 2, &[name, &-1, empty, &0_i64, &1, name, &1, &0, &0_i64, name]);
    let transaction = [
        plain(22, 0, &[name, &9000]),
        plain(25, 0, &[name, &0_i64, &0_i16, name]),
        plain(26, 0, &[name, &0_i64, &0_i16, &true]),
    ];
    let batch = &Bytes::from(super::batches().remove(0));
    let records = [
        plain(0, 3, &[null, &1_i16, &9000, &1, name, &1, &0, batch]),
        plain(1, 4, &[&-1, &0, &0, &9000, &0_i8, &1, name, &1, &0, &0_i64, &9000]),
        plain(2, 1, &[&-1, &1, name, &1, &0, &1001_i64]),
    ];
    // Bytes of the value 2 are a flexible request of any API, with one element in each array.
    let newest = ops::newest_versions().map(|(key, version)| {
        let bodies = (0..400).step_by(20).flat_map(|length| [vec![2; length], vec![0; length]]);
        let valid = bodies.map(|body| request(key, version, &body)).find(|request| execute(request));
        // SaslHandshake and SaslAuthenticate end the connection after an invalid login.
        assert!(valid.is_some() || [17, 36].contains(&key), "the API {key} has no sample");
        valid
    });
    let lives = [
        classic.concat(),
        [heartbeat(0), describe, heartbeat(-1)].concat(),
        mixed.concat(),
        [&share_group.concat()[..], &records[0], &share_group[1], &acknowledge].concat(),
        [fetch(0, 0, name), commit, fetch(session_id, 1, offsets_topic::NAME)].concat(),
        transaction.concat(),
        records.concat(),
    ];
    lives.into_iter().chain(newest.flatten()).collect()
}

/// Executes requests. Returns `true` if none of them has ended its connection.
pub(super) fn execute(bytes: &[u8]) -> bool {
    responses(bytes).1
}

/// Sends the requests on one connection, and opens another one if a request waits or ends its connection. Returns the
/// responses, and the result of [`execute`].
fn responses(mut bytes: &[u8]) -> (Vec<Vec<u8>>, bool) {
    let clock = Clock::simulated(1 << 50);
    let setup = ManualBrokerSetup::new(GroupId(3), clock.clone(), Entropy::seeded(1), None);
    let state_machines = TestGroup::new(setup.state_machine(), MemoryState::default());
    let (authorizer, catalog) = (Arc::new(Authorizer::allow_all()), Arc::new(RoleCatalog::default()));
    let (tables, logs) = (Arc::new(NoTables), Arc::new(MemoryLogs::with_topic(catalog.cluster().local, "a")));
    let broker = setup.start(Store {
        authorizer,
        catalog,
        tables,
        state_machines,
        logs,
        objects: None,
        deciding_keys: None,
    });
    let (mut waiting, mut responses, mut is_valid) = (Vec::new(), Vec::new(), true);
    RUNTIME.block_on(async {
        let mut idle = None;
        for _ in 0..MAX_REQUESTS {
            let Some((length, rest)) = bytes.split_first_chunk() else { break };
            let request;
            (request, bytes) = rest.split_at(rest.len().min(u16::from_be_bytes(*length).into()));
            let client = idle.take().unwrap_or_else(|| broker.connect().0);
            let execution = ops::begin(&client, Bytes::copy_from_slice(request), &broker.counters).await;
            waiting.push((client, execution));
            waiting.retain_mut(|(client, execution)| {
                // A handler that only yields continues at its next poll.
                let poll = |_| {
                    broker.service.coordinator.report_stored_generations();
                    (&mut execution.response).now_or_never()
                };
                let Some(body) = (0..8).find_map(poll) else {
                    return true;
                };
                if let Some(body) = body {
                    let mut out = Vec::new();
                    execution.format.write(&*body, &mut out, None);
                    responses.push(out);
                }
                is_valid &= !client.is_dismissed();
                idle = (!client.is_dismissed()).then(|| client.clone());
                false
            });
            clock.advance(PAUSE);
            broker.service.coordinator.tick(clock.time_since_boot().as_millis() as u64, false);
        }
    });
    (responses, is_valid)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sample_produces_a_record_and_fetches_it() {
        let has_record = |response: &Vec<u8>| response.windows(4).any(|bytes| bytes == [2, b'k', 2, b'v']);
        assert!(samples().iter().any(|sample| responses(sample).0.iter().any(has_record)));
    }
}
