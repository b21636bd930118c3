//! Defines the settings of the CQL protocol that an operator can change.

use std::time::Duration;

use core_types::Error;
use protocol_common::{SettingsSection, within};

use crate::limits::FRAME_BYTES_CEILING;

/// Defines how the server handles a SELECT without `ALLOW FILTERING` that must read more rows than it returns.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Filtering {
    /// Reject the statement, as Cassandra does.
    Strict,
    /// Execute the statement within the limits of [`Settings::filtering_rows`], [`Settings::filtering_bytes`] and
    /// [`Settings::filtering_ms`], with a warning that Cassandra would reject the statement. If the statement exceeds a
    /// limit, the client gets an error and never a partial result.
    #[default]
    Bounded,
    /// Execute the statement without these limits, with the same warning.
    Permissive,
}

#[derive(Clone, Debug)]
pub struct Settings {
    /// Defines how a SELECT that needs `ALLOW FILTERING` is handled without this clause. Default: `Bounded`, so that
    /// clients can search small tables as in any database. `Strict` is better for clusters with large tables.
    pub filtering: Filtering,
    /// Maximum number of rows that one SELECT may read under [`Filtering::Bounded`]. Default: 100,000. Range: 1 to
    /// 10^12. A node can read the default number of rows from memory without slowing down other requests.
    pub filtering_rows: u64,
    /// Maximum number of bytes that one SELECT may read under [`Filtering::Bounded`]. Default: 64 MiB. Range: 1 KiB to
    /// 1 TiB.
    pub filtering_bytes: u64,
    /// Maximum time that one SELECT may take under [`Filtering::Bounded`], in milliseconds. Default: 1,000. Range: 1 to
    /// 3,600,000.
    pub filtering_ms: u64,
    /// Time limit for each page of a SELECT that names its partitions, in milliseconds. Corresponds to Cassandra's
    /// `read_request_timeout`. Default: 5,000. Range: 1 to 3,600,000.
    pub read_ms: u64,
    /// Time limit for each page of a SELECT over a token range or a whole table, in milliseconds. Corresponds to
    /// Cassandra's `range_request_timeout`. Default: 10,000, which is enough for a page that skips many rows. Range: 1
    /// to 3,600,000.
    pub range_read_ms: u64,
    /// Maximum size of a request's body, in bytes. The server skips a larger request and answers with an error.
    /// Default: 16 MiB, like Cassandra's `native_transport_max_frame_size`. Range: 64 KiB to 256 MiB, which is the
    /// maximum of the protocol.
    pub max_frame_bytes: usize,
    /// Limits for connections. Every client protocol has these limits.
    pub limits: protocol_common::ConnectionLimits,
    /// Defines whether clients may or must use TLS. Default: no TLS. Plaintext and TLS clients can share one port, as
    /// with `optional` in Cassandra's `client_encryption_options`.
    pub tls: protocol_common::TlsPolicy,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            filtering: Filtering::default(),
            filtering_rows: 100_000,
            filtering_bytes: 64 << 20,
            filtering_ms: 1_000,
            read_ms: 5_000,
            range_read_ms: 10_000,
            max_frame_bytes: 16 << 20,
            limits: protocol_common::ConnectionLimits::default(),
            tls: protocol_common::TlsPolicy::Off,
        }
    }
}

impl Settings {
    /// Reads the section of the settings file. A value that is missing has its default.
    pub(crate) fn read(section: &mut SettingsSection) -> Result<Settings, Error> {
        let mut settings = Settings::default();
        let modes = [
            ("strict", Filtering::Strict),
            ("bounded", Filtering::Bounded),
            ("permissive", Filtering::Permissive),
        ];
        section.read_choice("filtering", &mut settings.filtering, &modes)?;
        section.read("filtering_rows", &mut settings.filtering_rows, within(1, 1_000_000_000_000))?;
        section.read("filtering_bytes", &mut settings.filtering_bytes, within(1 << 10, 1 << 40))?;
        section.read("filtering_ms", &mut settings.filtering_ms, within(1, 3_600_000))?;
        section.read("read_ms", &mut settings.read_ms, within(1, 3_600_000))?;
        section.read("range_read_ms", &mut settings.range_read_ms, within(1, 3_600_000))?;
        section.read("max_frame_bytes", &mut settings.max_frame_bytes, within(64 << 10, 256 << 20))?;
        section.read("connections", &mut settings.limits.max_connections, within(1, 1_000_000))?;
        Ok(settings)
    }

    pub(crate) fn frame_bytes(&self) -> usize {
        self.max_frame_bytes.min(FRAME_BYTES_CEILING)
    }

    pub(crate) fn executor(&self) -> ExecutorSettings {
        ExecutorSettings {
            long_work_memory: self.limits.quota.memory_part(crate::limits::LONG_WORK_BYTES),
            filtering: self.filtering,
            budget: FilteringBudget {
                rows: self.filtering_rows,
                bytes: self.filtering_bytes,
                time: Duration::from_millis(self.filtering_ms),
            },
            read_limit: Duration::from_millis(self.read_ms),
            range_read_limit: Duration::from_millis(self.range_read_ms),
        }
    }
}

/// Limits for one SELECT under [`Filtering::Bounded`]. A node can read the default amounts from memory without slowing
/// down other requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FilteringBudget {
    /// Maximum number of rows that the SELECT may read. Default: 100,000.
    pub(crate) rows: u64,
    /// Maximum number of bytes that the SELECT may read. Default: 64 MiB.
    pub(crate) bytes: u64,
    /// Maximum time that the SELECT may take. Default: 1 s.
    pub(crate) time: Duration,
}

impl Default for FilteringBudget {
    fn default() -> FilteringBudget {
        FilteringBudget { rows: 100_000, bytes: 64 << 20, time: Duration::from_secs(1) }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct ExecutorSettings {
    /// The memory of the requests that leave the threads of the connections.
    pub(crate) long_work_memory: core_types::MemoryPool,
    /// Defines how a SELECT that needs `ALLOW FILTERING` is handled without this clause.
    pub(crate) filtering: Filtering,
    /// Limits for one SELECT under [`Filtering::Bounded`].
    pub(crate) budget: FilteringBudget,
    /// Time limit for each page of a SELECT that names its partitions.
    pub(crate) read_limit: Duration,
    /// Time limit for each page of a SELECT over a token range or a whole table.
    pub(crate) range_read_limit: Duration,
}

impl Default for ExecutorSettings {
    fn default() -> ExecutorSettings {
        crate::Settings::default().executor()
    }
}
