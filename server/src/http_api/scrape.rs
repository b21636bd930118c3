//! Computes the gauges that name data, nodes and certificates, for each request to `/metrics`.
//!
//! The recorder keeps a series for ever. These gauges are not in it, so the series of deleted things vanish.

mod gauge_text;
mod size_survey;

use std::{sync::Arc, time::Duration};

use node::Node;
use protocol_common::certificate_expiry;
use runtime::Disk;
use tls::Certificates;

use self::gauge_text::{gauge, largest};
pub(crate) use self::size_survey::SizeSurvey;

/// Time for which a scrape waits for the event loop.
const LAG_LIMIT: Duration = Duration::from_secs(1);

pub(crate) struct Scrape {
    pub(crate) node: Arc<Node>,
    pub(crate) disk: Disk,
    /// The certificates of the node, each with the peers that see it.
    pub(crate) certificates: Vec<(&'static str, Arc<Certificates>)>,
    pub(crate) survey: Arc<SizeSurvey>,
}

impl Scrape {
    /// Returns the gauges in the text format of Prometheus.
    pub(crate) async fn render(&self) -> String {
        [
            self.data_bytes().await,
            self.replication_lag().await,
            self.tables(),
            self.disk_space(),
            self.expiries(),
        ]
        .concat()
    }

    async fn data_bytes(&self) -> String {
        let store = self.node.store();
        // A survey reads from all nodes, so only one of them runs it.
        let leader =
            store.state_machines.raft_status(api::CATALOG_GROUP).ok().and_then(|status| status.leader);
        let is_leader = leader == Some(self.node.identity().node);
        let surveyed = if is_leader { self.survey.sizes().await } else { Default::default() };
        let (schema, topics) = (store.catalog.schema(), store.logs.topics());
        let keyspaces = schema.keyspaces.values().map(|it| (&it.name, self.node.keyspace_bytes(it)));
        let topics = topics.iter().map(|topic| {
            (&topic.name, topic.partitions.iter().filter_map(|it| store.logs.replica_bytes(it.group)).sum())
        });
        let kinds = [
            largest("kind=\"keyspace\",name", keyspaces),
            largest("kind=\"topic\",name", topics),
            largest("kind=\"database\",name", surveyed.databases),
            largest("kind=\"bucket\",name", surveyed.buckets),
        ];
        gauge("holdfast_data_bytes", kinds.concat())
    }

    async fn replication_lag(&self) -> String {
        let lag = runtime::time::timeout(LAG_LIMIT, self.node.replication_lag()).await;
        gauge(
            "holdfast_replication_lag_entries",
            largest("node", lag.and_then(Result::ok).unwrap_or_default()),
        )
    }

    fn tables(&self) -> String {
        let (schema, tables) = (self.node.store().catalog.schema(), self.node.repair_status());
        let named = || tables.iter().map(|table| (format!("{}.{}", table.keyspace, table.name), table));
        let ages = named().filter_map(|(name, table)| Some((name, table.compared_seconds_ago?)));
        let deletions = named().map(|(name, table)| (name, table.deletions));
        let to_copy = schema.keyspaces.values().map(|keyspace| {
            let (copied, moving) = keyspace.ring.copied_ranges();
            (&keyspace.name, (moving - copied) as u64)
        });
        gauge("holdfast_table_compared_seconds_ago", largest("table", ages))
            + &gauge("holdfast_table_deletions", largest("table", deletions))
            + &gauge("holdfast_ranges_to_copy", largest("keyspace", to_copy))
    }

    fn disk_space(&self) -> String {
        let Ok(space) = self.disk.space() else { return String::new() };
        gauge("holdfast_disk_size_bytes", [(String::new(), space.total_bytes)])
            + &gauge("holdfast_disk_free_bytes", [(String::new(), space.free_bytes)])
    }

    fn expiries(&self) -> String {
        let earliest = self.certificates.iter().filter_map(|(peers, certificates)| {
            let expiry = certificates.chain().iter().filter_map(|it| certificate_expiry(it)).min()?;
            Some((peers, expiry.try_into().unwrap_or(0)))
        });
        gauge("holdfast_certificate_expiry_timestamp_seconds", largest("peers", earliest))
    }
}
