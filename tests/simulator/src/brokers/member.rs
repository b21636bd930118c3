//! Runs a member of a consumer group, which commits offsets for its partitions. Sometimes it leaves, or is silent too long.

use std::time::Duration;

use runtime::time;

use super::{
    client::Client,
    messages::{Message, SESSION_MS},
};
use crate::coverage::CoveragePoint;

const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(200);
/// The epochs with which a member joins and leaves.
const JOINING: i32 = 0;
const LEAVING: i32 = -1;

/// Never returns.
pub(super) async fn run(client: Client) {
    client.call(Message::Configure { is_share_group: false }).await;
    let (mut epoch, mut owned) = (JOINING, Vec::new());
    loop {
        time::sleep(HEARTBEAT_INTERVAL).await;
        let is_stopping = client.shared.borrow().is_stopping;
        let one_in = |number| !is_stopping && client.entropy.below(number) == 0;
        if epoch != JOINING && one_in(30) {
            (epoch, owned) = (LEAVING, Vec::new());
        }
        match client.call(Message::Heartbeat { epoch, owned: owned.clone() }).await {
            Some(response) if epoch != LEAVING => {
                (epoch, owned) = (response.epoch, response.assigned.unwrap_or(owned))
            }
            _ => (epoch, owned) = (JOINING, Vec::new()),
        }
        if one_in(30) {
            time::sleep(Duration::from_millis(2 * SESSION_MS)).await;
        }
        for &partition in &owned {
            let before = client.shared.borrow().groups.owner(partition);
            if client.call(Message::OffsetCommit { epoch, partition }).await.is_none() {
                client.reach(CoveragePoint::KafkaCommitRefused);
                break;
            }
            client.check_groups(|groups| {
                groups.on_commit(partition, before, (epoch, client.number), is_stopping)
            });
        }
    }
}
