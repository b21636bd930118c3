//! Creates what all protocols of a node need to identify their clients: the authenticator, the operator's token and the
//! audit log.

use std::{net::IpAddr, sync::Arc};

use api::Principal;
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
    /// `None` if the settings turn the audit log off.
    pub(crate) audit_log: Option<Arc<AuditLog>>,
}

impl ClientAccess {
    /// Creates the parts, also if clients need not log in yet. The audit log has at most `audit_bytes`.
    ///
    /// # Errors
    /// If the system cannot start a thread for the audit log.
    pub(crate) fn new(node: &Node, env: &Env, audit_bytes: u64) -> Result<ClientAccess, ExitError> {
        let Env { clock, entropy, disk } = env;
        let authenticator = Authenticator::new(node.store(), clock.clone(), entropy);
        // A node in memory or in a simulation has no operator who could read its files.
        if !disk.is_real() {
            return Ok(ClientAccess { authenticator, audit_log: None });
        }
        match operator_token::create(disk, entropy) {
            Ok(token) => authenticator.set_operator_token(token),
            // A node with a full disk must still serve its users.
            Err(error) => {
                tracing::warn!(%error, "if clients must log in, the operator can do so only as a user")
            }
        }
        let audit_log = (audit_bytes > 0).then(|| AuditLog::start(disk.clone(), clock.clone(), audit_bytes));
        let audit_log = audit_log.transpose().map_err(system)?;
        if let Some(audit_log) = &audit_log {
            authenticator.authorizer().set_observer(audit_log.clone());
        }
        Ok(ClientAccess { authenticator, audit_log })
    }

    /// Records a command that an operator has sent from `address` to the HTTP API, if clients must log in.
    pub(crate) fn record_command(&self, principal: &Principal, address: IpAddr, command: &str) {
        if let Some(audit_log) = self.audit_log.as_ref().filter(|_| self.authenticator.is_required()) {
            audit_log.record_command(principal, address, command);
        }
    }
}
