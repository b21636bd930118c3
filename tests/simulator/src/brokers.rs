//! Runs the crate `kafka` on all nodes, and checks its transactions and groups while requests are lost, late and repeated.
//!
//! ```text
//! client           sends a request, and repeats it at other nodes
//! messages         encodes requests and decodes responses
//! producer         commits, aborts and abandons transactions of version 2
//! consumer         reads a partition with `read_committed`
//! checker          checks that consumers see exactly the committed transactions, whole
//! member           commits offsets as a member of a consumer group, with either protocol
//! share_consumer   acknowledges records as a member of a share group
//! group_checker    checks both groups
//! ```
//! A request runs as a task in the process of its node. The clients are tasks outside of all nodes.

mod checker;
mod client;
mod consumer;
mod group_checker;
mod member;
mod messages;
mod producer;
mod share_consumer;

use std::{cell::RefCell, collections::BTreeMap, mem, rc::Rc, time::Duration};

use api::StateMachine;
use kafka::simulator_access::{ManualBroker, ManualBrokerConnection, ManualBrokerSetup};
use runtime::Entropy;

use crate::{
    injected_bugs::Bug,
    run::{Event, Phase, Simulation},
    simulated_node::{GROUP, SimulatedNode},
    topics::PARTITIONS,
    transactions::{CheckedMachine, TaskId, Tasks, WAKE_US},
};
use client::{Client, Request, Shared};

/// Stands for the host of the clients' tasks, which has no faults.
const CLIENT_HOST: usize = usize::MAX;

pub(crate) enum BrokerEvent {
    /// A task that was woken runs.
    Poll(TaskId),
    /// A request arrives at its host.
    Arrive(Request),
}

/// The part of a process that serves Kafka.
struct Process {
    broker: ManualBroker,
    /// The last connection of each client.
    connections: BTreeMap<usize, ManualBrokerConnection>,
}

/// The brokers of all hosts, and their clients.
#[derive(Default)]
pub(crate) struct Brokers {
    tasks: Tasks,
    starting: Option<ManualBrokerSetup>,
    processes: BTreeMap<usize, Process>,
    producers: Vec<TaskId>,
    shared: Rc<RefCell<Shared>>,
    /// Time at which all requests that were delayed on purpose have arrived.
    late_until_us: u64,
}

impl Brokers {
    /// Returns the number of transactions so far.
    pub(crate) fn count(&self) -> usize {
        self.shared.borrow().checker.count()
    }

    /// Ends the tasks of a host whose process ends.
    pub(crate) fn on_crash(&mut self, host: usize) {
        self.tasks.kill_all_of(host);
        self.processes.remove(&host);
    }
}

impl<N: SimulatedNode> Simulation<N> {
    /// Prepares the broker of a process that starts, and returns its state machine.
    pub(crate) fn create_broker_machine(&mut self, host: usize) -> Box<dyn StateMachine> {
        let (clock, entropy) = (self.hosts[host].clock.clone(), Entropy::seeded(self.entropy.u64()));
        let setup =
            ManualBrokerSetup::new(GROUP, clock, entropy, self.bug.and_then(Bug::as_injected_kafka_bug));
        let machine = self.brokers.starting.insert(setup).state_machine();
        Box::new(CheckedMachine::new(machine, self.hosts[host].id, self.safety_checker.clone()))
    }

    /// Starts the broker of a host whose node has started, if the run has brokers.
    pub(crate) fn start_broker(&mut self, host: usize) {
        let node = self.hosts[host].node.as_ref().and_then(N::as_manual);
        let (Some(setup), Some(node)) = (self.brokers.starting.take(), node) else { return };
        let broker = setup.start(node.store().clone());
        self.brokers.tasks.spawn(host, broker.run_background());
        self.brokers.processes.insert(host, Process { broker, connections: BTreeMap::new() });
    }

    /// Starts the producers, the members of a group, and the consumers of each partition, if the run has brokers.
    pub(crate) fn start_broker_clients(&mut self) {
        if !self.plan.workload.has_brokers() {
            return;
        }
        let Brokers { tasks, producers, shared, .. } = &mut self.brokers;
        let mut number = 0;
        let mut client = || {
            number += 1;
            Client::new(number, &self.plan, Entropy::seeded(self.entropy.u64()), shared.clone())
        };
        for partition in 0..PARTITIONS {
            tasks.spawn(CLIENT_HOST, consumer::run(client(), partition));
            tasks.spawn(CLIENT_HOST, member::run(client()));
            (0..2).for_each(|_| _ = tasks.spawn(CLIENT_HOST, share_consumer::run(client(), partition)));
        }
        producers
            .extend((0..=self.plan.clients / 2).map(|_| tasks.spawn(CLIENT_HOST, producer::run(client()))));
    }

    pub(crate) fn schedule_broker_tasks(&mut self) {
        for task in self.brokers.tasks.take_woken() {
            self.within(WAKE_US, Event::Broker(BrokerEvent::Poll(task)));
        }
    }

    pub(crate) fn handle_broker_event(&mut self, event: BrokerEvent) {
        let host = match &event {
            BrokerEvent::Arrive(request) => request.host,
            BrokerEvent::Poll(task) => match self.brokers.tasks.host_of(*task) {
                None => return,
                Some(CLIENT_HOST) => return self.poll_broker_client(*task),
                Some(host) => host,
            },
        };
        if let Some(left_us) = self.pause_left_us(host) {
            return self.after(left_us + self.entropy.below(WAKE_US), Event::Broker(event));
        }
        self.touch(host);
        match event {
            BrokerEvent::Poll(task) => self.brokers.tasks.poll(task),
            BrokerEvent::Arrive(request) => self.execute_at_broker(request),
        }
        self.schedule_event_loop(host);
    }

    fn poll_broker_client(&mut self, task: TaskId) {
        self.brokers.tasks.poll(task);
        let output = mem::take(&mut self.brokers.shared.borrow_mut().output);
        for note in output.notes {
            self.trace.note(self.now_us, "client", &[task], || note);
        }
        output.reached.into_iter().for_each(|point| self.probes.sometimes(point, true));
        output.violations.into_iter().for_each(|violation| self.violated(violation));
        output.requests.into_iter().for_each(|request| self.send_to_broker(request));
    }

    /// Schedules the arrival of a request. During the faults, some requests are late, and some arrive twice.
    fn send_to_broker(&mut self, mut request: Request) {
        let (mut delay_us, late_us) = (self.plan.delay_us, 2 * self.plan.patience_us);
        if self.phase == Phase::Storm {
            self.brokers.late_until_us = self.now_us + late_us;
            match self.entropy.below(40) {
                0 => delay_us = late_us,
                // The connection breaks. The client repeats the request at once, although it will arrive.
                1..=3 => (request.answer, delay_us) = (None, late_us >> self.entropy.below(8)),
                4..=6 => {
                    let copy = Request { message: request.message.clone(), answer: None, ..request };
                    self.within(late_us, Event::Broker(BrokerEvent::Arrive(copy)));
                }
                _ => {}
            }
        }
        self.within(delay_us, Event::Broker(BrokerEvent::Arrive(request)));
    }

    fn execute_at_broker(&mut self, Request { client, host, message, answer }: Request) {
        let Some(Process { broker, connections }) = self.brokers.processes.get_mut(&host) else { return };
        let id = self.hosts[host].id;
        self.trace.note(self.now_us, "broker", &[id, client as u64], || {
            format!("node {id} gets from client {client}: {message:?}")
        });
        if self.entropy.below(8) == 0 {
            connections.remove(&client);
        }
        let connection = connections.entry(client).or_insert_with(|| broker.connect());
        let response = broker.execute(connection, message.encode(client));
        let delay = Duration::from_micros(self.entropy.below(self.plan.delay_us));
        self.brokers.tasks.spawn(host, async move {
            if let (Some(response), Some(answer)) = (response.await, answer) {
                runtime::time::sleep(delay).await;
                answer.complete(Ok(response));
            }
        });
    }

    /// Lets each producer commit a last transaction. Returns the reason why the run cannot end yet, if any.
    pub(crate) fn unsettled_brokers(&mut self) -> Option<String> {
        let Brokers { tasks, producers, shared, late_until_us, .. } = &self.brokers;
        let mut shared = shared.borrow_mut();
        shared.is_stopping = self.now_us > *late_until_us;
        if producers.iter().any(|producer| tasks.host_of(*producer).is_some()) {
            return Some("a producer has not committed its last transaction".to_owned());
        }
        let checked = match shared.checker.check_end() {
            Ok(None) => shared.groups.check_end(&shared.checker),
            unfinished => unfinished,
        };
        drop(shared);
        checked.unwrap_or_else(|violation| {
            self.violated(violation);
            None
        })
    }
}
