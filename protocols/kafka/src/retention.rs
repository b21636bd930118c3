//! Removes the records and the committed offsets that are beyond their retention, and begins compactions.

use std::time::Duration;

use api::{Action, Principal, ReplicaSet, Resource, future_of};

use crate::{dynamic_configs::DELIVERY_LIMIT, groups::StoredWindow, service::Service, topic_settings};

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
                    let trimmed = future_of(|done| logs.trim(permit, partition.group, retention, done));
                    requests.push(trimmed);
                }
                if let Some(policy) = policy {
                    let decided = future_of(|done| logs.compact(permit, partition.group, policy, done));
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
        // This also begins the compactions that the leaders have decided.
        logs.free_space();
        if only_compacts {
            continue;
        }
        service.traffic.remove_deleted(&topics);
        service.producers.remove_expired(|id| topics.with_id(id).is_some(), service.clock.expiry());
        service.coordinator.remove_expired(&topics, settings.offsets_retention_ms).await;
        service.coordinator.remove_expired_transactions().await;
        remove_ended_locks(service).await;
    }
}

/// Counts the failed deliveries of share groups whose members have stopped fetching, and frees their locks.
async fn remove_ended_locks(service: &Service) {
    for ((group_id, key @ (topic_id, index)), locks) in service.shares.remove_unused() {
        runtime::task::yield_now().await;
        let Ok(mut led) = locks.try_lock() else { continue };
        let leader = service
            .topic_with_id(topic_id)
            .and_then(|topic| service.leader(topic.partitions.get(index as usize)?.group));
        let stored = service.coordinator.window(&group_id, key);
        led.remove_outdated(leader.map(|leader| leader.epoch), stored.as_ref());
        if let Some(StoredWindow { mut window, version, .. }) = stored {
            let (limit, now) =
                (service.group_config(&group_id, &DELIVERY_LIMIT) as u8, service.clock.time_since_boot());
            let ended = led.locks.expire(&mut window, limit, now);
            let store =
                || service.coordinator.replace_window((&group_id, None), (key, Some(version)), &window);
            if !ended.is_empty() && store().await.is_err() {
                return;
            }
            led.locks.change(ended, now);
        }
        led.count_memory();
    }
}
