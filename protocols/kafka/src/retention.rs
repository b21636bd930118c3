//! Removes the records and the committed offsets that are beyond their retention.

use std::time::Duration;

use api::{Action, Principal, Resource, completion};

use crate::{service::Service, topic_settings};

/// Searches at regular intervals. Never returns.
pub(crate) async fn run_retention(service: &Service) {
    let (settings, logs) = (&service.settings, &service.store.logs);
    loop {
        runtime::time::sleep(Duration::from_millis(settings.retention_check_ms)).await;
        let (topics, local) = (logs.topics(), service.local());
        let mut trims = Vec::new();
        for topic in topics.iter() {
            let retention = topic_settings::retention(topic, settings);
            for partition in topic.partitions.iter().filter(|partition| partition.node == local) {
                let resource = Resource::StateMachine(partition.group);
                let Ok(permit) =
                    service.store.authorizer.authorize(&Principal::Node, Action::Write, resource)
                else {
                    continue;
                };
                let (completion, trimmed) = completion();
                logs.trim(permit, partition.group, retention, completion);
                trims.push(trimmed);
            }
        }
        for trimmed in trims {
            if let Err(error) = trimmed.await {
                tracing::debug!(%error, "could not remove old records, will try again");
            }
        }
        logs.free_space();
        service.coordinator.remove_expired(&topics, settings.offsets_retention_ms).await;
    }
}
