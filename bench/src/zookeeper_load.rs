//! ZooKeeper load: setData, create and getData of 256-byte znodes, through `zookeeper-client`.
//!
//! With one operation in flight, there is one connection; with 64, there are eight; with 256, sixteen. Each worker
//! always uses the same connection. Created znodes are deleted after each measurement, because ZooKeeper keeps them in
//! memory.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use zookeeper_client::{Acls, Client, CreateMode, Error};

use crate::{
    BenchResult,
    load::{self, Load, LoadPoint, Targets, Values, Work},
    measured_server::Server,
};

/// Size of a znode's data, in bytes.
pub const VALUE_BYTES: usize = 256;

const FOLDER: &str = "/bench";
/// Parent of the znodes that the load creates.
const NEW: &str = "/bench-new";
const SESSION_TIMEOUT: Duration = Duration::from_secs(20);

/// Connected sessions and the paths of the data set.
pub struct ZooKeeper {
    sessions: Vec<Client>,
    paths: Vec<String>,
    values: Values,
    created: AtomicU64,
}

impl Load for ZooKeeper {
    const SUITE: &'static str = "zookeeper";
    const CELLS: &'static [LoadPoint] = &[
        LoadPoint::new(Work::Write, 1),
        LoadPoint::new(Work::Write, 64),
        LoadPoint::new(Work::Write, 256),
        LoadPoint::new(Work::Create, 1),
        LoadPoint::new(Work::Create, 64),
        LoadPoint::new(Work::Create, 256),
        LoadPoint::new(Work::Read, 1),
        LoadPoint::new(Work::Read, 64),
        LoadPoint::new(Work::Read, 256),
    ];
    const ITEMS: u64 = 10_000;

    fn bars(_work: Work) -> Targets {
        Targets { cpu: 0.4, p50_at_one: Some(0.8), p99_at: Some((64, 0.5)) }
    }

    fn work_name(work: Work) -> &'static str {
        match work {
            Work::Create => "create 256 B",
            Work::Read => "get 256 B",
            _ => "set 256 B",
        }
    }

    async fn connect(server: &Server, in_flight: usize) -> BenchResult<ZooKeeper> {
        let addresses = server.zookeeper_listeners();
        if addresses.is_empty() {
            return Err("this server does not support ZooKeeper".into());
        }
        let mut sessions = Vec::new();
        let connections = match in_flight {
            1 => 1,
            2..=64 => 8,
            _ => 16,
        };
        for at in 0..connections {
            let address = addresses[at % addresses.len()].to_string();
            let connector = Client::connector().with_session_timeout(SESSION_TIMEOUT);
            sessions.push(connector.connect(&address).await?);
        }
        let options = CreateMode::Persistent.with_acls(Acls::anyone_all());
        for folder in [FOLDER, NEW] {
            match sessions[0].create(folder, b"", &options).await {
                Ok(_) | Err(Error::NodeExists) => {}
                Err(error) => return Err(error.into()),
            }
        }
        let paths = (0..ZooKeeper::ITEMS).map(|item| format!("{FOLDER}/{item:05}")).collect();
        Ok(ZooKeeper { sessions, paths, values: Values::new(), created: AtomicU64::new(0) })
    }

    async fn fill(&self, item: u64) -> Result<(), String> {
        let options = CreateMode::Persistent.with_acls(Acls::anyone_all());
        let value = self.values.value(item.rotate_left(40), VALUE_BYTES);
        let session = self.session(item as usize);
        session
            .create(&self.paths[item as usize], value, &options)
            .await
            .map_err(|error| error.to_string())?;
        Ok(())
    }

    async fn operate(&self, worker: usize, work: Work, random: u64) -> Result<(), String> {
        let path = &self.paths[(random % ZooKeeper::ITEMS) as usize];
        match work {
            Work::Create => {
                let options = CreateMode::Persistent.with_acls(Acls::anyone_all());
                let value = self.values.value(random, VALUE_BYTES);
                let path = created(self.created.fetch_add(1, Relaxed));
                let made = self.session(worker).create(&path, value, &options).await;
                made.map(drop).map_err(|error| error.to_string())
            }
            Work::Read => {
                let read = self.session(worker).get_data(path).await.map_err(|error| error.to_string())?;
                match read.0.len() {
                    VALUE_BYTES => Ok(()),
                    other => Err(format!("{path} has {other} bytes")),
                }
            }
            _ => {
                let value = self.values.value(random, VALUE_BYTES);
                self.session(worker).set_data(path, value, None).await.map_err(|error| error.to_string())?;
                Ok(())
            }
        }
    }

    async fn clean(self: Arc<Self>, at_a_time: usize) -> BenchResult<()> {
        let client = Arc::clone(&self);
        let act = move |worker, item| {
            let client = Arc::clone(&client);
            async move {
                match client.session(worker).delete(&created(item), None).await {
                    Ok(()) | Err(Error::NoNode) => Ok(()),
                    Err(error) => Err(error.to_string()),
                }
            }
        };
        load::each(self.created.load(Relaxed), at_a_time, act).await?;
        self.created.store(0, Relaxed);
        Ok(())
    }
}

/// Returns the path of the created znode number `item`.
fn created(item: u64) -> String {
    format!("{NEW}/{item:08}")
}

impl ZooKeeper {
    fn session(&self, worker: usize) -> &Client {
        &self.sessions[worker % self.sessions.len()]
    }
}
