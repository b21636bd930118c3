//! Runs the request task of a connection, from the first message to the last error.
//!
//! The task is dropped when the connection ends. This rolls back the session's transaction, also while a statement
//! waits for a lock or runs on a statement thread.

use std::{pin::pin, sync::Arc, time::Duration};

use protocol_common::{ConnectionContext, ConnectionHandler, Shutdown, spawn_request_task};
use runtime::task::rare_event;
use sql::with_statement_threads;
use sql_types::SqlState;
use tokio::sync::Notify;

use crate::{
    backend,
    failure::Failure,
    input::{BatchSplitter, Input},
    ops,
    output::Output,
    service::Service,
};

/// Time that a running statement still gets when the node stops.
const SHUTDOWN_GRACE: Duration = Duration::from_secs(1);

/// Starts the request task of a new connection.
pub(crate) fn start(context: ConnectionContext, service: Arc<Service>) -> Box<dyn ConnectionHandler> {
    let splitter = BatchSplitter::default();
    let principal = splitter.principal.clone();
    spawn_request_task(&context.clone(), splitter, |inbox| async move {
        let idle = inbox.wait_until_idle();
        let (shutdown, outbox) = (service.shutdown.clone(), context.outbox.clone());
        let termination = Arc::new(Notify::new());
        let terminated = termination.clone();
        let session = async move {
            let (mut input, mut output) = (Input::new(inbox, principal), Output::new(context.outbox.clone()));
            if let Err(failure) = serve(&service, &context, termination, &mut input, &mut output).await {
                backend::error_response(&mut output.buffer, &Failure { is_fatal: true, ..failure });
            }
            output.finish();
        };
        let end = || {
            let failure = Failure::fatal(
                SqlState::ADMIN_SHUTDOWN,
                "terminating connection due to administrator command",
            );
            outbox.write(|out| backend::error_response(out, &failure));
            outbox.close();
        };
        // The session outlives `end`. Dropping it cancels its statement, whose thread would otherwise send a second error.
        let session = pin!(with_statement_threads(session));
        let stopped = pin!(async {
            runtime::select! {
                () = terminated.notified() => {}
                () = wait_for_shutdown(shutdown, idle) => {}
            }
        });
        runtime::select! {
            _ = session => {}
            () = rare_event(stopped) => end(),
        }
    })
}

async fn serve(
    service: &Service,
    context: &ConnectionContext,
    termination: Arc<Notify>,
    input: &mut Input,
    output: &mut Output,
) -> Result<(), Failure> {
    // Both futures are boxed, so that a client needs the memory for statements only after its login.
    match Box::pin(ops::start_up(service, context, termination, input, output)).await? {
        Some(client) => Box::pin(ops::answer_all(client)).await,
        None => Ok(()),
    }
}

/// Waits until the node stops, and then until the session is idle or [`SHUTDOWN_GRACE`] has passed.
async fn wait_for_shutdown(mut shutdown: Shutdown, idle: impl Future<Output = ()>) {
    shutdown.wait().await;
    runtime::time::timeout(SHUTDOWN_GRACE, idle).await;
}
