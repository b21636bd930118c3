//! Holds what the connections of one listener share.

use std::sync::Arc;

use crate::{ConnectionLimits, MemoryBudget, counters::ConnectionMetrics, revocation::ListenerUsers};

pub(crate) struct ListenerContext {
    pub(crate) limits: ConnectionLimits,
    pub(crate) budget: Arc<MemoryBudget>,
    pub(crate) metrics: Arc<ConnectionMetrics>,
    pub(crate) users: Arc<ListenerUsers>,
}
