//! Connects the partitions of topics with the node.

use std::sync::Arc;

use core_types::{Error, GroupId, Lsn};
use logs::{LogsEvent, LogsHost};
use multi_raft::replica::EntryId;

use crate::{context::NodeContext, damage_list::DataFile, event_loop::Event};

pub(crate) struct NodeLogsHost(pub(crate) Arc<NodeContext>);

impl LogsHost for NodeLogsHost {
    fn post(&self, event: LogsEvent) {
        self.0.post(Event::Logs(event));
    }

    fn on_log_grown(&self, lsn: Lsn) {
        self.0.tables.on_log_grown(lsn);
    }

    fn wake_maintenance(&self) {
        self.0.maintenance.notify();
    }

    fn report_damage(&self, file: u64) {
        self.0.damage.add(DataFile::Batches(file));
    }

    fn halting_entries(&self, group: GroupId) -> Vec<EntryId> {
        self.0.failed_entries.halting(group)
    }

    fn record_failure(&self, entry: EntryId) {
        self.0.failed_entries.record_failure(entry);
    }

    fn fail(&self, cause: Error) {
        self.0.tables.fail(cause);
    }
}
