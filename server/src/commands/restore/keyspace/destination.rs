//! Sends the steps that restore a keyspace to a node of the running cluster.

use std::sync::Arc;

use cql::{KeyspaceStep, KeyspaceStepOutcome};
use runtime::{Entropy, sync::Mutex};

use crate::{
    commands::common::{node_args::NodeArgs, node_client::NodeClient},
    exit::{ExitError, ExitReason},
    http_api::admin::KEYSPACE_RESTORE_PATH,
};

/// The new keyspace in the running cluster.
pub(super) struct Destination {
    keyspace: String,
    sender: Arc<Mutex<StepSender>>,
}

/// Sends steps, and blocks its thread meanwhile.
struct StepSender {
    client: NodeClient,
    /// Path of the requests. It contains the random id of the restoration.
    path: String,
    /// `true` if a step may have created the keyspace.
    has_begun: bool,
    /// `true` if a step may have completed the keyspace.
    may_have_finished: bool,
}

impl Destination {
    /// Checks that the node answers, and would create a keyspace with this name. Must be called outside of an async
    /// runtime.
    pub(super) fn check(node_args: &NodeArgs, keyspace: &str) -> Result<Destination, ExitError> {
        cql::check_keyspace_name(keyspace)?;
        let client = NodeClient::new(node_args)?;
        // A node that is down is reported at once, because this request is not repeated. The client also learns whether
        // the node requires TLS.
        client.get("/health")?;
        let path = format!("{KEYSPACE_RESTORE_PATH}{keyspace}/{}", Entropy::real().uuid());
        let mut sender = StepSender { client, path, has_begun: false, may_have_finished: false };
        sender.send(&KeyspaceStep::Check)?;
        Ok(Destination { keyspace: keyspace.to_owned(), sender: Arc::new(Mutex::new(sender)) })
    }

    pub(super) fn keyspace(&self) -> &str {
        &self.keyspace
    }

    /// Returns when the node has executed a step. Repeats the step while the node is busy or does not answer.
    pub(super) async fn execute(&self, step: KeyspaceStep) -> Result<KeyspaceStepOutcome, ExitError> {
        let sender = self.sender.clone();
        let sent = runtime::task::spawn_blocking(move || sender.lock().send(&step)).await;
        sent.map_err(|_| ExitError::new(ExitReason::Bug, "the thread that sends the keyspace has panicked"))?
    }

    /// Drops the unfinished keyspace after the failure `cause`. Returns `cause` with the state of the keyspace. Must be
    /// called outside of an async runtime.
    pub(super) fn cancel(&self, cause: ExitError) -> ExitError {
        let (mut sender, keyspace) = (self.sender.lock(), &self.keyspace);
        let state = match sender.has_begun.then(|| sender.send(&KeyspaceStep::Cancel)) {
            Some(Err(error)) => format!(
                "an incomplete keyspace {keyspace} may remain ({}): repeat the command, or drop the keyspace",
                error.message
            ),
            _ if sender.may_have_finished => format!("if the keyspace {keyspace} exists now, it is complete"),
            _ => "nothing was restored".to_owned(),
        };
        ExitError { message: format!("{}; {state}", cause.message), ..cause }
    }
}

impl StepSender {
    fn send(&mut self, step: &KeyspaceStep) -> Result<KeyspaceStepOutcome, ExitError> {
        self.has_begun |= matches!(step, KeyspaceStep::Begin { .. });
        self.may_have_finished |= *step == KeyspaceStep::Finish;
        let answer = self.client.post_json_with_retries(&self.path, &step.encode())?;
        let outcome = KeyspaceStepOutcome::ALL.into_iter().find(|outcome| answer == *outcome as u8);
        outcome.ok_or_else(|| {
            ExitError::new(ExitReason::Data, format!("the node has given the unknown answer {answer}"))
        })
    }
}
