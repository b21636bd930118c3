//! Runs the ZooKeeper load against three servers, with the sessions spread over them. This measures the cost of
//! replication.

use std::sync::Arc;

use crate::{
    BenchResult,
    load::{Load, LoadPoint, Targets, Work},
    measured_server::Server,
    zookeeper_load::ZooKeeper,
};

/// The ZooKeeper client of [`zookeeper_load`](crate::zookeeper_load), connected to three servers.
pub struct ThreeServers(Arc<ZooKeeper>);

impl Load for ThreeServers {
    const SUITE: &'static str = "zookeeper-three";
    const CELLS: &'static [LoadPoint] =
        &[LoadPoint::new(Work::Write, 64), LoadPoint::new(Work::Create, 64), LoadPoint::new(Work::Read, 64)];
    const ITEMS: u64 = ZooKeeper::ITEMS;

    fn bars(work: Work) -> Targets {
        match work {
            Work::Read => Targets { cpu: 0.4, p50_at_one: None, p99_at: None },
            _ => Targets { cpu: 0.5, p50_at_one: None, p99_at: Some((64, 0.5)) },
        }
    }

    fn work_name(work: Work) -> &'static str {
        ZooKeeper::work_name(work)
    }

    async fn connect(server: &Server, in_flight: usize) -> BenchResult<ThreeServers> {
        Ok(ThreeServers(Arc::new(ZooKeeper::connect(server, in_flight).await?)))
    }

    async fn fill(&self, item: u64) -> Result<(), String> {
        self.0.fill(item).await
    }

    async fn operate(&self, worker: usize, work: Work, random: u64) -> Result<(), String> {
        self.0.operate(worker, work, random).await
    }

    async fn clean(self: Arc<Self>, at_a_time: usize) -> BenchResult<()> {
        self.0.clone().clean(at_a_time).await
    }
}
