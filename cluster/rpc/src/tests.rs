//! Tests two nodes that call each other over a simulated network. The test decides which messages arrive, when, and how
//! often.

#![allow(clippy::unwrap_used)]

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use api::{Completion, CompletionQueue};
use bytes::Bytes;
use core_types::{Error, ErrorKind, Hlc, NodeId};
use runtime::sync::Mutex;
use runtime::{CLOCK_DIFFERENCE_MAX_US, Clock, Entropy, HybridClock};
use transport::{IncomingMessage, MessageClass, SendError, Transport};

use crate::{PeerEntry, PeerTable, Responder, Rpc, Service, ServiceId, explain};

const TIMEOUT: Duration = Duration::from_secs(1);

/// A message on its way: receiver, sender and bytes.
type Packet = (NodeId, NodeId, Bytes);

/// Messages that were sent and have not arrived yet, and whether sending fails at present.
#[derive(Default)]
struct Network {
    packets: Mutex<Vec<Packet>>,
    error: Mutex<Option<SendError>>,
}

/// The transport of one node.
struct Link(NodeId, Arc<Network>);

impl Transport for Link {
    fn send(&self, to: NodeId, class: MessageClass, message: Bytes) -> Result<(), SendError> {
        assert_eq!(class, MessageClass::Rows);
        assert!(explain(&message).is_some());
        if let Some(error) = *self.1.error.lock() {
            return Err(error);
        }
        self.1.packets.lock().push((to, self.0, message));
        Ok(())
    }
}

/// Counts how often each request was handled, and keeps the responders.
#[derive(Default)]
struct Recorder {
    handled: Mutex<BTreeMap<u64, u32>>,
    unanswered: Mutex<Vec<(u64, Responder)>>,
}

impl Service for Recorder {
    fn handle(&self, _from: NodeId, request: IncomingMessage, responder: Responder) {
        let id = u64::from_le_bytes(request[..].try_into().unwrap());
        *self.handled.lock().entry(id).or_default() += 1;
        self.unanswered.lock().push((id, responder));
    }
}

/// Answers by the id of the request.
#[derive(Default)]
struct Answers(Mutex<BTreeMap<u64, Vec<Result<Bytes, Error>>>>);

impl CompletionQueue<Bytes> for Answers {
    fn complete(&self, id: u64, answer: Result<Bytes, Error>) {
        self.0.lock().entry(id).or_default().push(answer);
    }
}

/// One of the two nodes.
struct TestNode {
    rpc: Arc<Rpc>,
    peers: Arc<PeerTable>,
    hybrid_clock: Arc<HybridClock>,
    starts: u64,
}

/// Two nodes with the ids 1 and 2, which share a clock and a service.
struct Pair {
    nodes: [TestNode; 2],
    network: Arc<Network>,
    clock: Clock,
    recorder: Arc<Recorder>,
    answers: Arc<Answers>,
}

const IDS: [NodeId; 2] = [NodeId(1), NodeId(2)];

impl Pair {
    fn new() -> Pair {
        let (network, clock, recorder) = (Arc::default(), Clock::simulated(0), Arc::default());
        let nodes = [0, 1].map(|at| start(at, 1, &network, &clock, &recorder));
        let pair = Pair { nodes, network, clock, recorder, answers: Arc::default() };
        pair.introduce(0);
        pair.introduce(1);
        pair
    }

    /// Replaces the process of a node by a new one.
    fn restart(&mut self, at: usize) {
        self.nodes[at].rpc.close();
        self.nodes[at] = start(at, self.nodes[at].starts + 1, &self.network, &self.clock, &self.recorder);
    }

    /// Tells a node the current incarnation of the other one.
    fn introduce(&self, at: usize) {
        let other = 1 - at;
        let incarnation = incarnation(other, self.nodes[other].starts);
        let entry = PeerEntry { node: IDS[other], incarnation, is_alive: true, has_close_clock: true };
        self.nodes[at].peers.update(std::iter::once(entry));
    }

    /// Calls the other node. The request consists of its id.
    fn call(&self, at: usize, id: u64) {
        let request = Bytes::copy_from_slice(&id.to_le_bytes());
        let completion = self.completion(id);
        self.nodes[at].rpc.call(IDS[1 - at], ServiceId::Writes, request, TIMEOUT, completion);
    }

    fn completion(&self, id: u64) -> Completion<Bytes> {
        Completion::new(self.answers.clone(), id)
    }

    fn deliver(&self, (to, from, bytes): Packet) {
        self.nodes[to.0 as usize - 1].rpc.on_message(from, IncomingMessage::new(bytes));
    }

    /// Delivers all messages in order, until none is left.
    fn deliver_all(&self) {
        loop {
            let packets = std::mem::take(&mut *self.network.packets.lock());
            if packets.is_empty() {
                return;
            }
            packets.into_iter().for_each(|packet| self.deliver(packet));
        }
    }

    fn pass_time(&self, duration: Duration) {
        self.clock.advance(duration);
        self.nodes.iter().for_each(|node| node.rpc.tick());
    }

    /// Returns the only answer to a request.
    fn answer(&self, id: u64) -> Result<Bytes, Error> {
        let answers = self.answers.0.lock().remove(&id).unwrap_or_default();
        assert_eq!(answers.len(), 1, "answers to request {id}: {answers:?}");
        answers.into_iter().next().unwrap()
    }

    fn error_kind(&self, id: u64) -> ErrorKind {
        self.answer(id).unwrap_err().kind
    }

    fn handled(&self, id: u64) -> u32 {
        self.recorder.handled.lock().get(&id).copied().unwrap_or(0)
    }

    /// Removes and returns the responder of the request that was handled first.
    fn responder(&self) -> Responder {
        self.recorder.unanswered.lock().remove(0).1
    }
}

fn incarnation(at: usize, starts: u64) -> (u64, u64) {
    (starts, 100 * (at as u64 + 1) + starts)
}

fn start(
    at: usize,
    starts: u64,
    network: &Arc<Network>,
    clock: &Clock,
    recorder: &Arc<Recorder>,
) -> TestNode {
    let peers = Arc::new(PeerTable::default());
    let link = Arc::new(Link(IDS[at], network.clone()));
    let hybrid_clock = Arc::new(HybridClock::new(clock.clone(), Hlc(0)));
    let rpc = Rpc::new(link, hybrid_clock.clone(), incarnation(at, starts), peers.clone());
    rpc.register(ServiceId::Writes, recorder.clone());
    TestNode { rpc, peers, hybrid_clock, starts }
}

const UNCERTAIN: ErrorKind = ErrorKind::Uncertain { received: 0, required: 1 };
const UNAVAILABLE: ErrorKind = ErrorKind::Unavailable { required: 1, alive: 0 };

#[test]
fn a_call_gets_the_answer_or_the_error_of_the_service() {
    let pair = Pair::new();
    (1..=3).for_each(|id| pair.call(0, id));
    pair.deliver_all();
    let error = Error::new(ErrorKind::Unavailable { required: 3, alive: 2 }, "too few replicas");
    pair.responder().respond(Ok(Bytes::from_static(b"done")));
    pair.responder().respond(Err(error.clone()));
    drop(pair.responder());
    pair.deliver_all();
    assert_eq!((pair.answer(1), pair.answer(2)), (Ok(Bytes::from_static(b"done")), Err(error)));
    assert_eq!(pair.error_kind(3), UNCERTAIN);
}

#[test]
fn a_request_that_was_not_sent_fails_at_once() {
    let pair = Pair::new();
    let errors = [
        (SendError::Disconnected, UNAVAILABLE),
        (SendError::UnknownPeer, UNAVAILABLE),
        (SendError::QueueFull, ErrorKind::Busy),
        (SendError::MessageTooLarge, ErrorKind::Invalid),
    ];
    for (error, expected) in errors {
        *pair.network.error.lock() = Some(error);
        pair.call(0, 1);
        assert_eq!(pair.error_kind(1), expected);
    }
    *pair.network.error.lock() = None;
    pair.nodes[0].rpc.call(NodeId(3), ServiceId::Writes, Bytes::new(), TIMEOUT, pair.completion(2));
    assert_eq!(pair.error_kind(2), UNAVAILABLE, "node 3 is not known");
    pair.nodes[0].rpc.call(NodeId(2), ServiceId::Repair, Bytes::new(), TIMEOUT, pair.completion(3));
    pair.deliver_all();
    assert_eq!(pair.error_kind(3), UNAVAILABLE, "no node offers this service");
    pair.nodes[0].rpc.close();
    pair.call(0, 4);
    assert_eq!(pair.error_kind(4), UNAVAILABLE, "the node has stopped");
}

#[test]
fn an_answer_waits_until_the_node_is_connected_to_the_caller() {
    let pair = Pair::new();
    (1..=2).for_each(|id| pair.call(0, id));
    pair.deliver_all();
    *pair.network.error.lock() = Some(SendError::Disconnected);
    pair.responder().respond(Ok(Bytes::from_static(b"done")));
    pair.pass_time(TIMEOUT / 4);
    *pair.network.error.lock() = None;
    pair.pass_time(TIMEOUT / 4);
    pair.deliver_all();
    assert_eq!(pair.answer(1), Ok(Bytes::from_static(b"done")));

    // An answer for which the caller does not wait any more is dropped.
    *pair.network.error.lock() = Some(SendError::Disconnected);
    pair.responder().respond(Ok(Bytes::new()));
    pair.pass_time(TIMEOUT / 2);
    *pair.network.error.lock() = None;
    pair.pass_time(TIMEOUT / 2);
    assert_eq!((pair.error_kind(2), pair.network.packets.lock().len()), (UNCERTAIN, 0));
}

#[test]
fn a_request_waits_until_this_node_is_connected_to_a_node_that_is_up() {
    let pair = Pair::new();
    *pair.network.error.lock() = Some(SendError::Connecting);
    pair.call(0, 1);
    pair.pass_time(TIMEOUT / 4);
    *pair.network.error.lock() = None;
    pair.pass_time(TIMEOUT / 4);
    pair.deliver_all();
    pair.responder().respond(Ok(Bytes::from_static(b"done")));
    pair.deliver_all();
    assert_eq!(pair.answer(1), Ok(Bytes::from_static(b"done")));
}

#[test]
fn without_an_answer_a_call_ends_when_its_time_has_passed_or_the_connection_breaks() {
    let pair = Pair::new();
    pair.call(0, 1);
    pair.deliver_all();
    let responder = pair.responder();
    assert_eq!(responder.time_left(), TIMEOUT);
    pair.pass_time(TIMEOUT / 2);
    pair.call(0, 2);
    pair.pass_time(TIMEOUT / 2);
    assert_eq!((pair.error_kind(1), responder.time_left()), (UNCERTAIN, Duration::ZERO));
    pair.nodes[0].rpc.on_disconnected(IDS[1]);
    assert_eq!(pair.error_kind(2), UNCERTAIN);
    // The answer is late.
    responder.respond(Ok(Bytes::new()));
    pair.deliver_all();
    assert!(pair.answers.0.lock().is_empty());
}

#[test]
fn calls_to_a_node_that_goes_down_end_at_the_next_tick() {
    let pair = Pair::new();
    pair.call(0, 1);
    let entry =
        PeerEntry { node: IDS[1], incarnation: incarnation(1, 1), is_alive: false, has_close_clock: true };
    pair.nodes[0].peers.update(std::iter::once(entry));
    pair.pass_time(TIMEOUT / 20);
    assert_eq!(pair.error_kind(1), UNCERTAIN);
}

#[test]
fn a_restarted_node_rejects_requests_for_its_previous_process() {
    let mut pair = Pair::new();
    pair.call(0, 1);
    pair.restart(1);
    pair.deliver_all();
    assert_eq!((pair.error_kind(1), pair.handled(1)), (UNCERTAIN, 0));
    pair.introduce(0);
    pair.call(0, 2);
    pair.deliver_all();
    assert_eq!((pair.error_kind(2), pair.handled(2)), (UNCERTAIN, 0), "node 2 does not know node 1 yet");
    pair.introduce(1);
    pair.call(0, 3);
    pair.deliver_all();
    assert_eq!(pair.handled(3), 1);
}

#[test]
fn an_answer_that_cannot_be_sent_becomes_an_uncertain_outcome() {
    /// Rejects long messages.
    struct ShortMessages(Link);
    impl Transport for ShortMessages {
        fn send(&self, to: NodeId, class: MessageClass, message: Bytes) -> Result<(), SendError> {
            if message.len() > 1000 { Err(SendError::QueueFull) } else { self.0.send(to, class, message) }
        }
    }
    let mut pair = Pair::new();
    let link = Arc::new(ShortMessages(Link(IDS[1], pair.network.clone())));
    let TestNode { peers, hybrid_clock, .. } = &pair.nodes[1];
    pair.nodes[1].rpc = Rpc::new(link, hybrid_clock.clone(), incarnation(1, 1), peers.clone());
    pair.nodes[1].rpc.register(ServiceId::Writes, pair.recorder.clone());
    pair.call(0, 1);
    pair.deliver_all();
    pair.responder().respond(Ok(Bytes::from(vec![7; 1001])));
    pair.deliver_all();
    assert_eq!(pair.error_kind(1), UNCERTAIN);
}

#[test]
fn messages_advance_the_clock_and_nodes_that_are_far_ahead_are_rejected() {
    let pair = Pair::new();
    let [sender, receiver] = &pair.nodes;
    assert!(sender.hybrid_clock.advance(Hlc(CLOCK_DIFFERENCE_MAX_US)));
    pair.call(0, 1);
    pair.deliver_all();
    assert_eq!((pair.handled(1), receiver.hybrid_clock.now()), (1, Hlc(CLOCK_DIFFERENCE_MAX_US)));

    sender.hybrid_clock.next();
    pair.call(0, 2);
    let repeated = pair.network.packets.lock().clone();
    pair.deliver_all();
    assert_eq!((pair.error_kind(2), pair.handled(2)), (UNAVAILABLE, 0));
    assert_eq!(receiver.hybrid_clock.now(), Hlc(CLOCK_DIFFERENCE_MAX_US));
    // The clock of the receiver has caught up. But the caller knows that its request was not handled.
    pair.clock.advance(TIMEOUT);
    repeated.into_iter().for_each(|packet| pair.deliver(packet));
    assert_eq!(pair.handled(2), 0);
}

#[test]
fn timers_run_in_order_and_may_set_others() {
    let pair = Pair::new();
    let rpc = &pair.nodes[0].rpc;
    let (ran, woken) = (Arc::new(Mutex::new(Vec::new())), Arc::new(Mutex::new(0)));
    let counted = woken.clone();
    rpc.on_first_timer(Box::new(move || *counted.lock() += 1));
    for delay_ms in [300, 100, 200] {
        let (ran, again) = (ran.clone(), rpc.clone());
        rpc.after(
            Duration::from_millis(delay_ms),
            Box::new(move || {
                ran.lock().push(delay_ms);
                again.after(Duration::ZERO, Box::new(move || ran.lock().push(delay_ms + 1)));
            }),
        );
    }
    assert_eq!(*woken.lock(), 1);
    pair.pass_time(Duration::from_millis(99));
    assert!(ran.lock().is_empty() && rpc.has_timers());
    pair.pass_time(Duration::from_millis(101));
    assert_eq!(*ran.lock(), [100, 200]);
    pair.pass_time(Duration::from_millis(50));
    assert_eq!(*ran.lock(), [100, 200, 101, 201]);
    rpc.close();
    assert!(!rpc.has_timers());
    rpc.after(Duration::ZERO, Box::new(|| panic!("the node has stopped")));
    pair.pass_time(Duration::from_secs(1));
}

/// Loses, repeats, delays and reorders messages, and restarts nodes, while both nodes call each other.
#[test]
fn no_request_is_handled_twice_and_no_outcome_is_wrong() {
    for seed in 0..300 {
        let (mut pair, entropy) = (Pair::new(), Entropy::seeded(seed));
        let mut calls = 0;
        for _ in 0..400 {
            let at = entropy.below(2) as usize;
            match entropy.below(100) {
                0..25 => {
                    pair.call(at, calls);
                    calls += 1;
                }
                25..65 => deliver_any(&pair, &entropy),
                65..85 => answer_any(&pair, &entropy),
                85..90 => pair.introduce(at),
                90..94 => pair.pass_time(Duration::from_millis(entropy.below(400))),
                96 => pair.restart(at),
                97 => pair.nodes[at].rpc.on_disconnected(IDS[1 - at]),
                _ => {}
            }
        }
        pair.pass_time(TIMEOUT);
        for id in 0..calls {
            let handled = pair.handled(id);
            assert!(handled <= 1, "seed {seed}: request {id} was handled {handled} times");
            match pair.answer(id) {
                Ok(answer) => assert_eq!((handled, &answer[..]), (1, &id.to_le_bytes()[..]), "seed {seed}"),
                Err(error) if error.kind == UNCERTAIN => {}
                Err(error) => assert_eq!(handled, 0, "seed {seed}: request {id}: {error}"),
            }
        }
    }
}

/// Delivers a random message, loses it, or delivers it and keeps it for later.
fn deliver_any(pair: &Pair, entropy: &Entropy) {
    let mut packets = pair.network.packets.lock();
    if packets.is_empty() {
        return;
    }
    let nth = entropy.below(packets.len() as u64) as usize;
    let is_repeated = entropy.below(5) == 0;
    let packet = if is_repeated { packets[nth].clone() } else { packets.remove(nth) };
    drop(packets);
    if entropy.below(10) > 0 {
        pair.deliver(packet);
    }
}

/// Answers a random request that was handled, or drops its responder.
fn answer_any(pair: &Pair, entropy: &Entropy) {
    let mut unanswered = pair.recorder.unanswered.lock();
    if unanswered.is_empty() {
        return;
    }
    let nth = entropy.below(unanswered.len() as u64) as usize;
    let (id, responder) = unanswered.remove(nth);
    drop(unanswered);
    if entropy.below(10) > 0 {
        responder.respond(Ok(Bytes::copy_from_slice(&id.to_le_bytes())));
    }
}
