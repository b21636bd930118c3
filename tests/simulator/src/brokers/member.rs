//! Runs a member of a consumer group, which commits offsets for its partitions. Sometimes it leaves, or is silent too long.
//!
//! The member chooses its protocol whenever it joins. So the group is classic, mixed, or has only the consumer protocol.

use std::time::Duration;

use runtime::time;

use super::{
    client::Client,
    messages::{Message, Response, SESSION_MS},
};
use crate::coverage::CoveragePoint;

const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(200);
/// The epochs with which a member joins and leaves.
const JOINING: i32 = 0;
const LEAVING: i32 = -1;

/// Never returns.
pub(super) async fn run(client: Client) {
    client.call(Message::Configure { is_share_group: false }).await;
    loop {
        if client.entropy.below(3) == 0 {
            stay_as_consumer(&client).await;
        } else {
            stay_as_classic_member(&client).await;
        }
        time::sleep(HEARTBEAT_INTERVAL).await;
    }
}

/// Returns when the member has left or is fenced.
async fn stay_as_consumer(client: &Client) -> Option<()> {
    let (mut epoch, mut owned) = (JOINING, Vec::new());
    loop {
        let response = client.call(Message::Heartbeat { epoch, owned: owned.clone() }).await?;
        (epoch, owned) = (response.epoch, response.assigned.unwrap_or(owned));
        commit(client, (&client.number.to_string(), epoch), &owned).await;
        if rarely(client) {
            return client.call(Message::Heartbeat { epoch: LEAVING, owned: Vec::new() }).await.map(drop);
        }
    }
}

/// Works like [`stay_as_consumer`]. The member gives up all its partitions before each rebalance.
async fn stay_as_classic_member(client: &Client) -> Option<()> {
    let id = client.call(Message::JoinGroup { id: String::new() }).await?.member_id;
    loop {
        let Response { epoch, has_leader, members, .. } =
            client.call(Message::JoinGroup { id: id.clone() }).await?;
        if !has_leader {
            client.reach(CoveragePoint::KafkaMixedGroup);
        } else if members.len() > 1 {
            client.reach(CoveragePoint::KafkaClassicGroup);
        }
        let synced = client.call(Message::SyncGroup { id: id.clone(), epoch, members }).await;
        let Some(owned) = synced.and_then(|response| response.assigned) else { continue };
        while client.call(Message::ClassicHeartbeat { id: id.clone(), epoch }).await.is_some() {
            commit(client, (&id, epoch), &owned).await;
            if rarely(client) {
                return client.call(Message::LeaveGroup { id }).await.map(drop);
            }
        }
    }
}

fn rarely(client: &Client) -> bool {
    !client.shared.borrow().is_stopping && client.entropy.below(30) == 0
}

/// Commits for each partition, and waits until the next heartbeat is due.
async fn commit(client: &Client, (id, epoch): (&str, i32), owned: &[usize]) {
    let is_stopping = client.shared.borrow().is_stopping;
    if rarely(client) {
        time::sleep(Duration::from_millis(2 * SESSION_MS)).await;
    }
    for &partition in owned {
        let before = client.shared.borrow().groups.owner(partition);
        if client.call(Message::OffsetCommit { id: id.to_owned(), epoch, partition }).await.is_none() {
            client.reach(CoveragePoint::KafkaCommitRefused);
            break;
        }
        client
            .check_groups(|groups| groups.on_commit(partition, before, (epoch, client.number), is_stopping));
    }
    time::sleep(HEARTBEAT_INTERVAL).await;
}
