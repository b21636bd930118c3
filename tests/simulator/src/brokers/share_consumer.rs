//! Runs a member of a share group on one partition. It accepts, releases or forgets the records that it gets.

use std::time::Duration;

use super::{client::Client, messages::Message};
use crate::coverage::CoveragePoint;

const FETCH_INTERVAL: Duration = Duration::from_millis(100);

/// Never returns.
pub(super) async fn run(client: Client, partition: usize) {
    client.call(Message::Configure { is_share_group: true }).await;
    client.call(Message::JoinShareGroup).await;
    loop {
        runtime::time::sleep(FETCH_INTERVAL).await;
        let accepted_before = client.shared.borrow().groups.acceptances();
        let Some(response) = client.call(Message::ShareFetch { partition }).await else { continue };
        if response.acquired.iter().any(|(_, deliveries)| *deliveries > 1) {
            client.reach(CoveragePoint::KafkaDeliveredAgain);
        }
        let ranges = Vec::from_iter(response.acquired.into_iter().map(|(offsets, _)| offsets));
        let offsets = || ranges.iter().cloned().flatten();
        client.check_groups(|groups| groups.on_acquired(partition, offsets(), accepted_before));
        let choice = client.entropy.below(8);
        if ranges.is_empty() || choice == 0 {
            continue;
        }
        let accepts = choice > 1;
        if accepts {
            client.shared.borrow_mut().groups.on_accepting(partition, offsets());
        }
        let acknowledged =
            client.call(Message::ShareAcknowledge { partition, ranges: ranges.clone(), accepts }).await;
        if accepts && acknowledged.is_some() {
            client.check_groups(|groups| groups.on_accepted(partition, offsets()));
        }
    }
}
