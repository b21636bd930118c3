//! Holds what the connections of one listener share.

use std::sync::Arc;

use crate::{ConnectionLimits, MemoryBudget, counters::ConnectionMetrics, revocation::ListenerUsers};

pub(crate) struct ListenerContext {
    /// Name of the listener, such as `s3`.
    pub(crate) protocol: &'static str,
    pub(crate) limits: ConnectionLimits,
    pub(crate) budget: Arc<MemoryBudget>,
    pub(crate) metrics: Arc<ConnectionMetrics>,
    pub(crate) users: Arc<ListenerUsers>,
}
