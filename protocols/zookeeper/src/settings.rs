//! The server's settings. Each has a default, a range, and the reasons for both.

use core_types::Error;
use protocol_common::{DataFolders, NodeLimits, SettingsSection, any_value, within};

/// Settings of the ZooKeeper server.
#[derive(Clone, Debug)]
pub struct Settings {
    /// Unit of session timeouts, in milliseconds. Default 2,000; 10 to 60,000. The default is that of ZooKeeper,
    /// because clients choose their timeouts accordingly.
    pub tick_ms: u32,
    /// Shortest session timeout, in ticks. Default 2; 1 to 1,000. If the timeout is too short, a session can expire
    /// during a garbage collection of its client.
    pub min_session_ticks: u32,
    /// Longest session timeout, in ticks. Default 20; `min_session_ticks` to 100,000. The longer the timeout, the
    /// longer a dead client keeps its locks.
    pub max_session_ticks: u32,
    /// Maximum size of a request, in bytes: ZooKeeper's `jute.maxbuffer`. Default 1,048,575 (ZooKeeper's); 1,024 to 64
    /// MiB. This setting also limits the data of a znode.
    pub max_request_bytes: usize,
    /// Maximum size of a response to getData, getChildren, getEphemerals and multiRead, in bytes. A larger response
    /// becomes the error `MarshallingError`. Default 64 MiB; 64 KiB to 1 GiB.
    ///
    /// ZooKeeper has no such limit, but its clients have one. A client closes the connection if a response is larger
    /// than the client's own `jute.maxbuffer`, and does so again after every reconnect. If this setting has the same
    /// value as the clients' `jute.maxbuffer`, the clients get an error instead. A response above 64 KiB that does not
    /// fit into the memory budget (`connections.budget_bytes`) becomes the error `ThrottledOp`.
    pub max_response_bytes: usize,
    /// Maximum number of requests in flight on one connection. Further requests stay in the socket. Default 1,000; 1 to
    /// 100,000. ZooKeeper's `globalOutstandingLimit` is similar, but applies to all connections together.
    pub in_flight: usize,
    /// Memory for the watches of all connections, in bytes. If this memory is used up, a request that sets a watch
    /// fails with `ThrottledOp`. Default 64 MiB; 64 KiB to the machine's memory. The default is enough for about
    /// 300,000 watches. Without a limit, clients could fill the server's memory without writing anything.
    pub watch_bytes: usize,
    /// Memory for recently used znodes, in bytes. Znodes that were just changed take additional memory. Default 64 MiB,
    /// but the binary sets an eighth of its memory budget; 0 to the machine's memory. A znode takes about 350 bytes
    /// plus its path and data. Znodes that are not in this memory are read from the state store when they are
    /// requested.
    pub cache_bytes: usize,
    /// Interval between searches for expired znodes, in milliseconds: ZooKeeper's `znode.container.checkIntervalMs`.
    /// Default 60,000; 10 to 86,400,000. Empty containers, and znodes whose time to live has passed, may exist for this
    /// interval before the server deletes them.
    pub expiry_check_ms: u32,
    /// Rejects requests that exceed a hard limit of a quota. Default `false`, like ZooKeeper's `enforceQuota`: the
    /// server then only logs a warning.
    pub enforce_quota: bool,
    /// Credentials of the user who may do everything, whatever the access control lists say: `user:hash`, where the
    /// hash is the base64 of the SHA-1 of `user:password`. Default none, as in ZooKeeper.
    pub super_digest: Option<String>,
    /// Four-letter words that are answered: any of `ruok`, `isro`, `stat`, `mntr`, `conf`, `envi`, `cons`, `dump`,
    /// `dirs`, `hash`, `wchs`, `wchc`, `wchp`, `srst`, `crst`, `gtmk` and `stmk`, or `*` for all. `srvr` is always
    /// answered. Default `srvr` and `ruok`; ZooKeeper's default is `srvr`. Some words reveal details of the machine and
    /// its clients, and some are expensive.
    pub four_letter_words: Vec<String>,
    /// Folders whose sizes the four-letter word `dirs` reports. Default none, but the binary sets its own.
    pub folders: Option<DataFolders>,
    /// Limits for connections. By default 20,000 connections are allowed, more than for other protocols, because
    /// clusters have many sessions and most of them are idle.
    pub connections: protocol_common::ConnectionLimits,
    /// TLS for clients: off, optional or required. Default off. Optional TLS is what ZooKeeper calls
    /// `client.portUnification`, and required TLS corresponds to a `secureClientPort`.
    pub tls: protocol_common::TlsPolicy,
    pub injected_bug: Option<InjectedSessionBug>,
}

/// Bugs that the simulator injects on purpose, to test that its checks find them. They have no effect in a
/// release build.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum InjectedSessionBug {
    /// The leader ignores heartbeats from other nodes. Sessions that have moved to another node then expire.
    ExpireMoved,
    /// A node that restores its state loses the sessions.
    StateWithoutSessions,
    /// Clients that reconnect do not receive the watch events that they have missed.
    ForgetMissedEvents,
    /// Closing a session does not delete its ephemeral znodes.
    LeaveEphemerals,
    /// A node serves reads and reconnecting clients from its local state, even if this state is outdated.
    OldStateOnReturn,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            tick_ms: 2000,
            min_session_ticks: 2,
            max_session_ticks: 20,
            max_request_bytes: 0xf_ffff,
            max_response_bytes: 64 << 20,
            in_flight: 1000,
            watch_bytes: 64 << 20,
            cache_bytes: 64 << 20,
            expiry_check_ms: 60_000,
            enforce_quota: false,
            super_digest: None,
            four_letter_words: vec!["srvr".to_owned(), "ruok".to_owned()],
            folders: None,
            connections: protocol_common::ConnectionLimits {
                max_connections: 20_000,
                ..protocol_common::ConnectionLimits::default()
            },
            tls: protocol_common::TlsPolicy::Off,
            injected_bug: None,
        }
    }
}

impl Settings {
    /// Reads the section of the settings file. A value that is missing has its default.
    pub(crate) fn read(section: &mut SettingsSection, node: NodeLimits) -> Result<Settings, Error> {
        let mut settings = Settings { cache_bytes: node.memory_budget_bytes / 8, ..Settings::default() };
        section.read("tick_ms", &mut settings.tick_ms, within(10, 60_000))?;
        section.read("min_session_ticks", &mut settings.min_session_ticks, within(1, 1_000))?;
        section.read(
            "max_session_ticks",
            &mut settings.max_session_ticks,
            within(settings.min_session_ticks, 100_000),
        )?;
        section.read("max_request_bytes", &mut settings.max_request_bytes, within(1 << 10, 64 << 20))?;
        section.read("max_response_bytes", &mut settings.max_response_bytes, within(64 << 10, 1 << 30))?;
        section.read("in_flight", &mut settings.in_flight, within(1, 100_000))?;
        section.read("watch_bytes", &mut settings.watch_bytes, within(64 << 10, 1 << 40))?;
        section.read("cache_bytes", &mut settings.cache_bytes, any_value)?;
        settings.cache_bytes = settings.cache_bytes.min(node.max_state_bytes);
        section.read("expiry_check_ms", &mut settings.expiry_check_ms, within(10, 86_400_000))?;
        section.read("enforce_quota", &mut settings.enforce_quota, any_value)?;
        section.read("four_letter_words", &mut settings.four_letter_words, any_value)?;
        section.read("connections", &mut settings.connections.max_connections, within(1, 1_000_000))?;
        settings.super_digest = section.get("super_digest", |digest: &String| digest.contains(':'))?;
        Ok(settings)
    }

    /// Returns the session timeout for a client that asks for `asked_ms`, within the configured limits.
    pub(crate) fn session_timeout_ms(&self, asked_ms: i32) -> u32 {
        let shortest = self.min_session_ticks.saturating_mul(self.tick_ms);
        let longest = self.max_session_ticks.saturating_mul(self.tick_ms).max(shortest);
        u32::try_from(asked_ms).unwrap_or(0).clamp(shortest, longest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timeouts_stay_between_2_and_20_ticks() {
        let settings = Settings::default();
        for (asked, given) in [(-1, 4000), (0, 4000), (10_000, 10_000), (i32::MAX, 40_000)] {
            assert_eq!(settings.session_timeout_ms(asked), given);
        }
    }
}
