//! Sends the requests of a producer or a consumer, and repeats each until it gets a final answer.

use std::{
    cell::{Cell, RefCell},
    rc::Rc,
    time::Duration,
};

use api::{Completion, completion};
use bytes::Bytes;
use runtime::{Entropy, time};

use super::{
    checker::Checker,
    group_checker::GroupChecker,
    messages::{Message, RETRIABLE, Response},
};
use crate::{coverage::CoveragePoint, plan::Scenario, topics::PARTITIONS};

const RETRY_AFTER: Duration = Duration::from_millis(20);

/// A request on its way to a host.
pub(crate) struct Request {
    pub(super) client: usize,
    pub(super) host: usize,
    pub(super) message: Message,
    /// `None` if the client does not get the response.
    pub(super) answer: Option<Completion<Bytes>>,
}

/// The effects of a client's step, which the scheduler carries out.
#[derive(Default)]
pub(super) struct Output {
    pub(super) requests: Vec<Request>,
    pub(super) notes: Vec<String>,
    pub(super) reached: Vec<CoveragePoint>,
    pub(super) violations: Vec<String>,
}

/// The state that all clients share with the scheduler.
#[derive(Default)]
pub(super) struct Shared {
    pub(super) output: Output,
    pub(super) checker: Checker,
    pub(super) groups: GroupChecker,
    /// True if each producer ends after its next commit.
    pub(super) is_stopping: bool,
}

pub(super) struct Client {
    pub(super) number: usize,
    plan: Scenario,
    pub(super) entropy: Entropy,
    pub(super) shared: Rc<RefCell<Shared>>,
    /// The hosts that may lead each partition, and then the host that may be the coordinator.
    leaders: [Cell<usize>; PARTITIONS + 1],
}

impl Client {
    pub(super) fn new(
        number: usize,
        plan: &Scenario,
        entropy: Entropy,
        shared: Rc<RefCell<Shared>>,
    ) -> Client {
        Client { number, plan: plan.clone(), entropy, shared, leaders: Default::default() }
    }

    /// Returns the response to a request, or `None` if the client is fenced.
    pub(super) async fn call(&self, message: Message) -> Option<Response> {
        let (client, leader) = (self.number, &self.leaders[message.partition().unwrap_or(PARTITIONS)]);
        loop {
            let ((answer, answered), host) = (completion(), leader.get());
            let request = Request { client, host, message: message.clone(), answer: Some(answer) };
            self.shared.borrow_mut().output.requests.push(request);
            let patience = Duration::from_micros(self.plan.patience_us);
            if let Some(Ok(body)) = time::timeout(patience, answered).await {
                let (code, response) = message.decode_response(body);
                let note = format!("client {client} gets the code {code} for {message:?}");
                let Shared { output, checker, .. } = &mut *self.shared.borrow_mut();
                output.notes.push(note.clone());
                if !RETRIABLE.contains(&code) {
                    if code != 0 && !message.fenced_codes().contains(&code) {
                        checker.on_unexpected_error(note);
                    }
                    return (code == 0).then_some(response);
                }
            }
            leader.set(self.entropy.below(self.plan.nodes) as usize);
            time::sleep(RETRY_AFTER).await;
        }
    }

    /// Waits for a random time.
    pub(super) async fn think(&self) {
        time::sleep(Duration::from_micros(self.entropy.below(self.plan.think_us))).await;
    }

    pub(super) fn reach(&self, point: CoveragePoint) {
        self.shared.borrow_mut().output.reached.push(point);
    }

    /// Calls `check` with the checker, and reports its violation.
    pub(super) fn check(&self, check: impl FnOnce(&mut Checker) -> Result<(), String>) {
        let Shared { output, checker, .. } = &mut *self.shared.borrow_mut();
        output.violations.extend(check(checker).err());
    }

    /// Works like [`Client::check`], with the checker of the groups.
    pub(super) fn check_groups(&self, check: impl FnOnce(&mut GroupChecker) -> Result<(), String>) {
        let Shared { output, groups, .. } = &mut *self.shared.borrow_mut();
        output.violations.extend(check(groups).err());
    }
}
