//! Runs a single node with some protocols in a simulated process. It needs none of the other protocols, unlike `server`.

use std::{
    collections::BTreeMap,
    error::Error,
    net::{IpAddr, Ipv4Addr},
    sync::Arc,
    time::Duration,
};

use api::{AccessChange, CATALOG_GROUP, OBJECTS, OBJECTS_GROUP, Permission, Principal, Store};
use node::{ManualDriver, Node};
use protocol_common::{
    Authenticator, DataFolders, NodeLimits, ProtocolHost, ProtocolSetup, ProtocolSpec, SettingsSection,
    ShutdownTrigger,
};
use runtime::{Clock, Disk, Entropy, Env, SimDisk, task::spawn, time::sleep};

pub(crate) const HOST: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);
/// The time at which each transcript begins: 2023-11-14T22:13:20Z.
const START_US: u64 = 1_700_000_000_000_000;

type Outcome<T> = Result<T, Box<dyn Error + Send + Sync>>;

pub(crate) struct SimulatedNode {
    store: Store,
    disk: SimDisk,
    _running: ShutdownTrigger,
}

impl SimulatedNode {
    /// Starts a node with default settings. Each protocol listens on its standard port.
    pub(crate) async fn start(protocols: &[&ProtocolSpec], requires_login: bool) -> Outcome<SimulatedNode> {
        let (disk, simulated_disk) = Disk::simulated(1);
        let env = Env { clock: Clock::of_simulation(START_US), entropy: Entropy::seeded(1), disk };
        let mut settings = node::Settings {
            requires_login: Some(requires_login),
            objects: Some(Default::default()),
            ..Default::default()
        };
        settings.state_machine_bytes.insert(OBJECTS_GROUP, node::OBJECT_INDEX_BYTES);
        let limits =
            NodeLimits { memory_budget_bytes: settings.memory_budget_bytes, max_state_bytes: usize::MAX };
        let mut servers = Vec::new();
        for spec in protocols {
            let own =
                (spec.configure)(&mut SettingsSection::take(&mut Default::default(), spec.name)?, limits)?;
            settings
                .state_machine_bytes
                .extend(spec.groups.iter().map(|(id, _)| (*id, own.state_machine_bytes())));
            servers.push(own.create(setup(&env)));
        }
        let mut groups = Vec::from_iter(protocols.iter().flat_map(|spec| spec.groups).copied());
        let machines =
            groups.iter().map(|(id, _)| *id).zip(servers.iter().flat_map(|it| it.state_machines())).collect();
        let addresses = protocols.iter().map(|spec| (spec.name.to_owned(), (HOST, spec.port))).collect();
        let (node, driver) = Node::start_manual(&env, settings, machines, addresses, Default::default())?;
        let store = node.store().clone();
        groups.extend([(CATALOG_GROUP, "catalog"), (OBJECTS_GROUP, OBJECTS)]);
        spawn(run(node, driver, groups.into_iter().collect()));

        let authenticator = Authenticator::new(&store, env.clock, &env.entropy);
        let host = ProtocolHost { store: store.clone(), authenticator, metrics: Arc::new(String::new) };
        let (_running, shutdown) = protocol_common::shutdown();
        for service in servers.iter().filter_map(|server| server.shared_service()) {
            servers.iter().for_each(|server| server.use_service(service));
        }
        for (spec, server) in protocols.iter().zip(servers) {
            let listener = runtime::net::listen((HOST, spec.port).into()).await?;
            spawn(server.clone().run_background(host.clone(), shutdown.clone()));
            spawn(server.serve(listener, host.clone(), shutdown.clone()));
        }
        sleep(Duration::from_secs(1)).await;
        Ok(SimulatedNode { store, disk: simulated_disk, _running })
    }

    /// Executes a command of a story, such as `user ann`.
    pub(crate) async fn execute(&self, command: &[&str]) -> Outcome<()> {
        let change = match *command {
            ["fill", "disk"] => {
                self.disk.set_capacity(self.disk.used_bytes());
                return Ok(());
            }
            ["user", name] => {
                let secret = format!("the-secret-of-{name}");
                let mut verifiers = credentials::password_verifiers(name, &secret, [1; 16]);
                verifiers.insert(credentials::TOKEN.into(), credentials::token_verifier(&secret));
                verifiers.insert(credentials::ACCESS_KEY.into(), format!("{name}:{secret}"));
                AccessChange::CreateRole {
                    name: name.into(),
                    is_superuser: name == "admin",
                    can_login: true,
                    verifiers,
                }
            }
            ["drop", name] => AccessChange::DropRole { name: name.into() },
            ["grant", role, "read", resource] => {
                let permissions = [Permission::Read].into_iter().collect();
                AccessChange::Grant { role: role.into(), resource: resource.parse()?, permissions }
            }
            _ => return Err("the command is unknown".into()),
        };
        self.store.change_access(&Principal::Node, change).await?;
        Ok(())
    }
}

fn setup(Env { clock, entropy, disk }: &Env) -> ProtocolSetup {
    ProtocolSetup {
        clock: clock.clone(),
        entropy: entropy.clone(),
        tls: Default::default(),
        quota: Default::default(),
        host_names: Vec::new(),
        folders: DataFolders { disk: disk.clone(), data: node::TREE_FOLDER, log: node::LOG_FOLDER },
        disk: disk.clone(),
        max_temporary_files: usize::MAX,
        is_encrypted: false,
    }
}

/// Does the work of the node's threads and background tasks.
async fn run(node: Node, mut driver: ManualDriver, groups: BTreeMap<core_types::GroupId, &str>) {
    let drive = async {
        loop {
            driver.check_clock();
            driver.sync().and_then(|_| driver.run_maintenance()).expect("the node keeps running");
            sleep(Duration::from_millis(20)).await;
        }
    };
    let reconcile = async {
        while node.reconcile(&groups).await.is_ok() {
            sleep(Duration::from_millis(200)).await;
        }
    };
    tokio::join!(drive, reconcile, node.run_objects(true));
}
