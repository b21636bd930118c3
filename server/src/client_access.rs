//! Creates what all protocols of a node need to identify their clients: the authenticator, the operator's token and the
//! audit log.

use std::sync::Arc;

use node::Node;
use protocol_common::Authenticator;
use runtime::Env;

use crate::{
    data_directory::{audit_log::AuditLog, operator_token},
    exit::{ExitError, system},
};

/// Identifies clients, and records what they do. Clones refer to the same parts.
#[derive(Clone)]
pub(crate) struct ClientAccess {
    pub(crate) authenticator: Arc<Authenticator>,
    /// `None` if clients need not log in, or if the settings turn the audit log off.
    pub(crate) audit_log: Option<Arc<AuditLog>>,
}

impl ClientAccess {
    /// Creates the parts, and a new operator's token if clients must log in. The audit log has at most `audit_bytes`.
    ///
    /// # Errors
    /// If the system cannot start a thread for the audit log.
    pub(crate) fn new(node: &Node, env: &Env, audit_bytes: u64) -> Result<ClientAccess, ExitError> {
        let Env { clock, entropy, disk } = env;
        let authenticator = Authenticator::new(node.store(), clock.clone(), entropy);
        if !authenticator.is_required() {
            return Ok(ClientAccess { authenticator, audit_log: None });
        }
        match operator_token::create(disk, entropy) {
            Ok(token) => authenticator.set_operator_token(token),
            // A node with a full disk must still serve its users.
            Err(error) => tracing::warn!(%error, "the operator can log in only as a user"),
        }
        // A simulated node has no threads, and nobody reads its log.
        let has_audit_log = audit_bytes > 0 && disk.is_real();
        let audit_log = has_audit_log.then(|| AuditLog::start(disk.clone(), clock.clone(), audit_bytes));
        let audit_log = audit_log.transpose().map_err(system)?;
        if let Some(audit_log) = &audit_log {
            authenticator.authorizer().set_observer(audit_log.clone());
        }
        Ok(ClientAccess { authenticator, audit_log })
    }
}
