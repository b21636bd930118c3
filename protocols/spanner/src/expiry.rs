//! Deletes the rows that a row deletion policy lets expire, and the old records of change streams.

use std::{
    net::{Ipv4Addr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use api::Principal;

use crate::{
    caller::Caller,
    failure::Outcome,
    names::DatabaseName,
    queries::{Statement, change_all},
    service::Service,
    session_pool::on_threads,
};

/// Longest time from the start of a node to its first search.
const FIRST_DELAY: Duration = Duration::from_secs(60);

/// Searches all databases at this interval, while the node leads the first range. Never returns.
pub(crate) async fn run(service: Arc<Service>, interval: Duration) {
    runtime::time::sleep(interval.min(FIRST_DELAY)).await;
    loop {
        let names = if service.records.is_leader() {
            service.records.database_names().await.unwrap_or_default()
        } else {
            Vec::new()
        };
        for name in names {
            if let Err(failure) =
                delete_expired(&service, DatabaseName { full: name.clone(), in_sql: name.clone() }).await
            {
                tracing::warn!(database = name, "expired rows could not be deleted: {}", failure.message);
            }
        }
        runtime::time::sleep(interval).await;
    }
}

/// Returns the last error. A table that fails does not keep the others from being cleaned.
async fn delete_expired(service: &Arc<Service>, database: DatabaseName) -> Outcome<()> {
    let caller = Caller { principal: Principal::Node, address: SocketAddr::from((Ipv4Addr::LOCALHOST, 0)) };
    let (own, own_caller, own_database) = (service.clone(), caller.clone(), database.clone());
    let list = async move {
        Ok(own.begin_read_only(&own_caller, &own_database, None).await?.0.sql.expiry_statements())
    };
    let mut outcome = Ok(());
    for text in on_threads(list).await? {
        outcome = change_all(service.clone(), caller.clone(), database.clone(), Statement::of_text(text))
            .await
            .and(outcome);
    }
    service.pool.retain(|principal| *principal != Principal::Node);
    outcome
}
