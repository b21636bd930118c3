//! The settings of the protocol. `docs/settings.md` lists their ranges.

use core_types::Error;
use protocol_common::{ConnectionLimits, SettingsSection, within};

pub(crate) struct Settings {
    pub(crate) engine: sql::Settings,
    pub(crate) connections: ConnectionLimits,
}

impl Settings {
    /// Reads the section of the settings file. A value that is missing has its default.
    pub(crate) fn read(section: &mut SettingsSection) -> Result<Settings, Error> {
        let mut engine = sql::Settings::default();
        // The time for draining also ends the statement of a client that has disconnected, and frees its locks.
        let mut connections = ConnectionLimits {
            budget_bytes: 256 << 20,
            drain_timeout_ms: 2_000,
            ..ConnectionLimits::default()
        };
        section.read("query_memory_bytes", &mut engine.query_memory_bytes, within(16 << 20, 1 << 40))?;
        section.read("temporary_file_bytes", &mut engine.temporary_file_bytes, within(0, 1 << 50))?;
        section.read("history_ms", &mut engine.history_ms, within(1_000, 7 * 86_400_000))?;
        section.read("outbox_bytes", &mut engine.outbox_bytes, within(1 << 10, 1 << 40))?;
        section.read("range_bytes", &mut engine.range_bytes, within(64 << 10, 1 << 40))?;
        section.read("connections", &mut connections.max_connections, within(1, 1_000_000))?;
        engine.max_connections = connections.max_connections as usize;
        Ok(Settings { engine, connections })
    }
}
