//! Removes the records and the committed offsets that are beyond their retention, and begins compactions.

use std::time::Duration;

use api::{Action, Principal, ReplicaSet, Resource, completion};

use crate::{service::Service, topic_settings};

/// Maximum time to wait until records are removed.
const TRIM_LIMIT: Duration = Duration::from_secs(5);

/// Longest time between two searches for partitions to compact.
const COMPACTION_CHECK: Duration = Duration::from_secs(15);

/// Searches at regular intervals. Never returns.
pub(crate) async fn run_retention(service: &Service) {
    let (settings, logs) = (&service.settings, &service.store.logs);
    let interval = Duration::from_millis(settings.retention_check_ms);
    let rounds = interval.div_duration_f64(COMPACTION_CHECK).ceil() as u32;
    for round in (1..=rounds).cycle() {
        runtime::time::sleep(interval / rounds).await;
        let only_compacts = round < rounds;
        let (topics, local) = (logs.topics(), service.local());
        let is_led =
            |partition: &&ReplicaSet| logs.leader(partition.group).is_some_and(|leader| leader.node == local);
        let mut requests = Vec::new();
        for topic in topics.iter() {
            let (retention, policy) =
                (topic_settings::retention(topic, settings), topic_settings::compaction(topic));
            for partition in topic.partitions.iter().filter(is_led) {
                let resource = Resource::StateMachine(partition.group);
                let Ok(permit) =
                    service.store.authorizer.authorize(&Principal::Node, Action::Write, resource)
                else {
                    continue;
                };
                if let Some(retention) = retention.filter(|_| !only_compacts) {
                    let (completion, trimmed) = completion();
                    logs.trim(permit, partition.group, retention, completion);
                    requests.push(trimmed);
                }
                if let Some(policy) = policy {
                    let (completion, decided) = completion();
                    logs.compact(permit, partition.group, policy, completion);
                    requests.push(decided);
                }
            }
        }
        // A partition whose followers accept nothing must not stop the work for the others.
        let deadline = service.clock.time_since_boot() + TRIM_LIMIT;
        for request in requests {
            if let Some(Err(error)) =
                runtime::time::timeout(service.clock.time_until(deadline), request).await
            {
                tracing::debug!(%error, "could not remove old records, will try again");
            }
        }
        if only_compacts {
            continue;
        }
        logs.free_space();
        service.traffic.remove_deleted(&topics);
        service.shares.remove_unused(service.clock.time_since_boot());
        service.producers.remove_expired(|id| topics.with_id(id).is_some(), service.clock.wall_millis());
        service.coordinator.remove_expired(&topics, settings.offsets_retention_ms).await;
        service.coordinator.remove_expired_transactions().await;
    }
}
