//! Reads the settings of a node from a TOML file and the `--set` options, and converts them for each component.
//!
//! Each component has its own settings type, which defines the defaults and explains them. This module defines the
//! names that users may set. `docs/settings.md` lists these names.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use protocol_common::ConnectionLimits;
use serde::Deserialize;

use crate::{
    cli::Protocol,
    exit::{ExitError, ExitReason},
    listener_policy::ListenerPolicy,
    tls_settings::{self, TlsSetting},
};

/// All settings that users may set. A setting that is missing has its default.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct Settings {
    cluster: Cluster,
    memory: Memory,
    log: Log,
    engine: Engine,
    repair: Repair,
    cql: Cql,
    zookeeper: ZooKeeper,
    etcd: Etcd,
    http: Http,
    auth: Auth,
    audit: Audit,
    encryption: Encryption,
    tls: tls_settings::TlsSettings,
    node: tls_settings::PeerCertificates,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct Cluster {
    name: Option<String>,
    region: Option<String>,
    zone: Option<String>,
    leases: Option<bool>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct Memory {
    budget_bytes: Option<usize>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct Log {
    segment_bytes: Option<u64>,
    max_record_bytes: Option<u64>,
    queue_bytes: Option<u64>,
    group_commit_wait_us: Option<u64>,
    prewrite_bytes: Option<u64>,
    retained_bytes: Option<u64>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct Engine {
    cache_bytes: Option<usize>,
    memtable_bytes: Option<usize>,
    block_bytes: Option<usize>,
    file_bytes: Option<u64>,
    level_bytes: Option<u64>,
    compression: Option<Compression>,
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Compression {
    None,
    Lz4,
    Zstd,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct Repair {
    early_interval_ms: Option<u64>,
    early_deletions: Option<u64>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct Cql {
    filtering: Option<Filtering>,
    filtering_rows: Option<u64>,
    filtering_bytes: Option<u64>,
    filtering_ms: Option<u64>,
    read_ms: Option<u64>,
    range_read_ms: Option<u64>,
    max_frame_bytes: Option<usize>,
    connections: Option<u32>,
    tls: Option<TlsSetting>,
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Filtering {
    Strict,
    Bounded,
    Permissive,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct ZooKeeper {
    tick_ms: Option<u32>,
    min_session_ticks: Option<u32>,
    max_session_ticks: Option<u32>,
    max_request_bytes: Option<usize>,
    max_response_bytes: Option<usize>,
    in_flight: Option<usize>,
    watch_bytes: Option<usize>,
    cache_bytes: Option<usize>,
    expiry_check_ms: Option<u32>,
    enforce_quota: Option<bool>,
    super_digest: Option<String>,
    four_letter_words: Option<Vec<String>>,
    connections: Option<u32>,
    tls: Option<TlsSetting>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct Etcd {
    max_request_bytes: Option<usize>,
    max_txn_ops: Option<usize>,
    min_lease_ttl_s: Option<i64>,
    auto_compaction_ms: Option<u64>,
    watch_queue_bytes: Option<usize>,
    watch_bytes: Option<usize>,
    progress_notify_ms: Option<u64>,
    connections: Option<u32>,
    tls: Option<TlsSetting>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct Http {
    tls: Option<TlsSetting>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct Auth {
    required: Option<bool>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct Audit {
    max_bytes: Option<u64>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct Encryption {
    key_file: Option<PathBuf>,
}

/// Settings of the components of a node.
pub(crate) struct ComponentSettings {
    pub(crate) node: node::Settings,
    pub(crate) cql: cql::Settings,
    pub(crate) zookeeper: zookeeper::Settings,
    pub(crate) etcd: etcd::Settings,
    /// Limits for connections to the HTTP API.
    pub(crate) http: ConnectionLimits,
    /// Limits for connections to other nodes.
    pub(crate) transport: transport::Settings,
    /// Maximum size of the audit log, in bytes. 0 means that there is none.
    pub(crate) audit_bytes: u64,
}

/// Default maximum size of the audit log, in bytes. This is enough for about 400,000 lines.
const AUDIT_BYTES: u64 = 64 << 20;
/// Zstandard's default compression level. Higher levels are slower and save little space.
const ZSTD_LEVEL: u8 = 3;

impl Engine {
    fn apply_to(&self, tree: &mut node::TreeSettings) -> Result<(), ExitError> {
        set("engine.cache_bytes", &mut tree.cache_bytes, self.cache_bytes, |_| true)?;
        let memtable = self.memtable_bytes;
        set("engine.memtable_bytes", &mut tree.memtable_bytes, memtable, within(64 << 10, 1 << 30))?;
        set("engine.block_bytes", &mut tree.block_bytes, self.block_bytes, within(512, 1 << 20))?;
        let least = (tree.block_bytes as u64).max(64 << 10);
        set("engine.file_bytes", &mut tree.file_bytes, self.file_bytes, within(least, 1 << 30))?;
        set("engine.level_bytes", &mut tree.base_level_bytes, self.level_bytes, within(64 << 10, 1 << 40))?;
        let compression = self.compression.map(|compression| match compression {
            Compression::None => node::Compression::None,
            Compression::Lz4 => node::Compression::Lz4,
            Compression::Zstd => node::Compression::Zstd { level: ZSTD_LEVEL },
        });
        set("engine.compression", &mut tree.compression, compression, |_| true)
    }
}

impl Repair {
    fn apply_to(&self, node: &mut node::Settings) -> Result<(), ExitError> {
        let interval = self.early_interval_ms.map(Duration::from_millis);
        let is_interval = within(Duration::from_secs(60), Duration::from_secs(86_400));
        set("repair.early_interval_ms", &mut node.repair.early_interval, interval, is_interval)?;
        let deletions = &mut node.repair.early_deletions;
        set("repair.early_deletions", deletions, self.early_deletions, within(1, 1_000_000_000_000))
    }
}

impl Etcd {
    fn apply_to(&self, etcd: &mut etcd::Settings) -> Result<(), ExitError> {
        set(
            "etcd.max_request_bytes",
            &mut etcd.max_request_bytes,
            self.max_request_bytes,
            within(64 << 10, 7 << 20),
        )?;
        set("etcd.max_txn_ops", &mut etcd.max_txn_ops, self.max_txn_ops, within(1, 100_000))?;
        set("etcd.min_lease_ttl_s", &mut etcd.min_lease_ttl_s, self.min_lease_ttl_s, within(1, 3_600))?;
        let is_age = |ms: &u64| *ms == 0 || within(1_000, 31_536_000_000)(ms);
        set("etcd.auto_compaction_ms", &mut etcd.auto_compaction_ms, self.auto_compaction_ms, is_age)?;
        set(
            "etcd.watch_queue_bytes",
            &mut etcd.watch_queue_bytes,
            self.watch_queue_bytes,
            within(64 << 10, 1 << 30),
        )?;
        set("etcd.watch_bytes", &mut etcd.watch_bytes, self.watch_bytes, within(64 << 10, 1 << 40))?;
        set(
            "etcd.progress_notify_ms",
            &mut etcd.progress_notify_ms,
            self.progress_notify_ms,
            within(100, 86_400_000),
        )?;
        let connections = &mut etcd.connections.max_connections;
        set("etcd.connections", connections, self.connections, within(1, 1_000_000))
    }
}

impl Settings {
    /// Returns the settings of each component: its defaults, changed by the values that the user has set.
    pub(crate) fn components(&self) -> Result<ComponentSettings, ExitError> {
        let mut node = node::Settings::default();
        set("cluster.name", &mut node.cluster_name, self.cluster.name.clone(), |name| !name.is_empty())?;
        let (locality, cluster) = (&mut node.locality, &self.cluster);
        let is_name = |name: &String| (1..=255).contains(&name.len());
        set("cluster.region", &mut locality.region, cluster.region.clone(), is_name)?;
        set("cluster.zone", &mut locality.zone, cluster.zone.clone(), is_name)?;
        set("cluster.leases", &mut node.groups.leases_enabled, cluster.leases, |_| true)?;
        set("memory.budget_bytes", &mut node.memory_budget_bytes, self.memory.budget_bytes, |n| {
            *n >= 1 << 20
        })?;
        let log = &mut node.log;
        set("log.segment_bytes", &mut log.segment_bytes, self.log.segment_bytes, within(256 << 10, 1 << 30))?;
        set(
            "log.max_record_bytes",
            &mut log.max_record_bytes,
            self.log.max_record_bytes,
            within(1 << 10, 16 << 20),
        )?;
        set("log.queue_bytes", &mut log.queue_bytes, self.log.queue_bytes, within(64 << 10, 1 << 30))?;
        set(
            "log.group_commit_wait_us",
            &mut log.group_commit_wait_us,
            self.log.group_commit_wait_us,
            within(0, 10_000),
        )?;
        set("log.prewrite_bytes", &mut log.prewrite_bytes, self.log.prewrite_bytes, within(0, 32 << 20))?;
        set(
            "log.retained_bytes",
            &mut node.log_retained_bytes,
            self.log.retained_bytes,
            within(64 << 10, 1 << 40),
        )?;
        self.engine.apply_to(&mut node.tree)?;
        self.repair.apply_to(&mut node)?;

        let mut cql = cql::Settings::default();
        let filtering = self.cql.filtering.map(|filtering| match filtering {
            Filtering::Strict => cql::Filtering::Strict,
            Filtering::Bounded => cql::Filtering::Bounded,
            Filtering::Permissive => cql::Filtering::Permissive,
        });
        set("cql.filtering", &mut cql.filtering, filtering, |_| true)?;
        set(
            "cql.filtering_rows",
            &mut cql.filtering_rows,
            self.cql.filtering_rows,
            within(1, 1_000_000_000_000),
        )?;
        set(
            "cql.filtering_bytes",
            &mut cql.filtering_bytes,
            self.cql.filtering_bytes,
            within(1 << 10, 1 << 40),
        )?;
        set("cql.filtering_ms", &mut cql.filtering_ms, self.cql.filtering_ms, within(1, 3_600_000))?;
        set("cql.read_ms", &mut cql.read_ms, self.cql.read_ms, within(1, 3_600_000))?;
        set("cql.range_read_ms", &mut cql.range_read_ms, self.cql.range_read_ms, within(1, 3_600_000))?;
        set(
            "cql.max_frame_bytes",
            &mut cql.max_frame_bytes,
            self.cql.max_frame_bytes,
            within(64 << 10, 256 << 20),
        )?;
        set("cql.connections", &mut cql.limits.max_connections, self.cql.connections, within(1, 1_000_000))?;

        let mut zookeeper = zookeeper::Settings::default();
        let user_settings = &self.zookeeper;
        set("zookeeper.tick_ms", &mut zookeeper.tick_ms, user_settings.tick_ms, within(10, 60_000))?;
        set(
            "zookeeper.min_session_ticks",
            &mut zookeeper.min_session_ticks,
            user_settings.min_session_ticks,
            within(1, 1_000),
        )?;
        let shortest = zookeeper.min_session_ticks;
        set(
            "zookeeper.max_session_ticks",
            &mut zookeeper.max_session_ticks,
            user_settings.max_session_ticks,
            within(shortest, 100_000),
        )?;
        set(
            "zookeeper.max_request_bytes",
            &mut zookeeper.max_request_bytes,
            user_settings.max_request_bytes,
            within(1 << 10, 64 << 20),
        )?;
        set(
            "zookeeper.max_response_bytes",
            &mut zookeeper.max_response_bytes,
            user_settings.max_response_bytes,
            within(64 << 10, 1 << 30),
        )?;
        set("zookeeper.in_flight", &mut zookeeper.in_flight, user_settings.in_flight, within(1, 100_000))?;
        set(
            "zookeeper.watch_bytes",
            &mut zookeeper.watch_bytes,
            user_settings.watch_bytes,
            within(64 << 10, 1 << 40),
        )?;
        zookeeper.cache_bytes = node.memory_budget_bytes / 8;
        set("zookeeper.cache_bytes", &mut zookeeper.cache_bytes, user_settings.cache_bytes, |_| true)?;
        set(
            "zookeeper.expiry_check_ms",
            &mut zookeeper.expiry_check_ms,
            user_settings.expiry_check_ms,
            within(10, 86_400_000),
        )?;
        set("zookeeper.enforce_quota", &mut zookeeper.enforce_quota, user_settings.enforce_quota, |_| true)?;
        set(
            "zookeeper.super_digest",
            &mut zookeeper.super_digest,
            user_settings.super_digest.clone().map(Some),
            |digest| digest.as_ref().is_none_or(|digest| digest.contains(':')),
        )?;
        set(
            "zookeeper.four_letter_words",
            &mut zookeeper.four_letter_words,
            user_settings.four_letter_words.clone(),
            |_| true,
        )?;
        set(
            "zookeeper.connections",
            &mut zookeeper.connections.max_connections,
            user_settings.connections,
            within(1, 1_000_000),
        )?;
        let mut etcd = etcd::Settings::default();
        self.etcd.apply_to(&mut etcd)?;
        let mut audit_bytes = AUDIT_BYTES;
        let is_size = |bytes: &u64| *bytes == 0 || within(64 << 10, 1 << 40)(bytes);
        set("audit.max_bytes", &mut audit_bytes, self.audit.max_bytes, is_size)?;
        let (http, transport) = (ConnectionLimits::default(), transport::Settings::default());
        Ok(ComponentSettings { node, cql, zookeeper, etcd, http, transport, audit_bytes })
    }

    /// Returns whether clients must log in, if the user has set this.
    pub(crate) fn requires_login(&self) -> Option<bool> {
        self.auth.required
    }

    /// Returns the file with the master key of the data directory, if the user has set it.
    pub(crate) fn encryption_key_file(&self) -> Option<&Path> {
        self.encryption.key_file.as_deref()
    }

    /// Returns the TLS setting of a protocol, if the user has set it.
    pub(crate) fn tls(&self, protocol: Protocol) -> Option<TlsSetting> {
        match protocol {
            Protocol::Cql => self.cql.tls,
            Protocol::ZooKeeper => self.zookeeper.tls,
            Protocol::Etcd => self.etcd.tls,
            Protocol::Http => self.http.tls,
            // The protocol between nodes always uses TLS, with certificates of its own.
            Protocol::Node => None,
        }
    }

    /// Returns the source of the certificates for the client protocols, if there is one. `own` is the certificate that
    /// `holdfast certificate` has created.
    pub(crate) fn certificates(
        &self,
        policy: &ListenerPolicy,
        own: Option<PathBuf>,
    ) -> Result<Option<tls_settings::CertificateSource>, ExitError> {
        self.tls.plan(policy, own)
    }

    /// Returns the certificate files for the protocol between nodes, if they are configured.
    pub(crate) fn peers(&self) -> Result<Option<::tls::CertificateFiles>, ExitError> {
        self.node.files()
    }

    /// Reads the settings file, if there is one. The options of the command line override it.
    pub(crate) fn read(file: Option<&Path>, flags: &[String]) -> Result<Settings, ExitError> {
        let mut table = match file {
            None => toml::Table::new(),
            Some(path) => {
                let text = read_text(path)
                    .map_err(|error| invalid_setting(format!("{}: {error}", path.display())))?;
                text.parse().map_err(|error| invalid_setting(format!("{}: {error}", path.display())))?
            }
        };
        for flag in flags {
            apply_option(&mut table, flag)?;
        }
        table.try_into().map_err(|error: toml::de::Error| invalid_setting(error.message().to_owned()))
    }
}

#[allow(
    clippy::disallowed_methods,
    reason = "the settings file is read once, before the environment of the node exists"
)]
fn read_text(path: &Path) -> std::io::Result<String> {
    std::fs::read_to_string(path)
}

/// Applies the option `section.name=value` to the table. A value that is not valid TOML is taken as a string, so that
/// `cql.filtering=strict` needs no quotes.
fn apply_option(table: &mut toml::Table, flag: &str) -> Result<(), ExitError> {
    let (name, value) =
        flag.split_once('=').ok_or_else(|| invalid_setting(format!("--set {flag}: expected NAME=VALUE")))?;
    let (section, key) = name
        .split_once('.')
        .ok_or_else(|| invalid_setting(format!("--set {flag}: a name has the form section.name")))?;
    let parsed = format!("v = {value}").parse::<toml::Table>().ok().and_then(|mut table| table.remove("v"));
    let value = parsed.unwrap_or_else(|| toml::Value::String(value.to_owned()));
    let section = table.entry(section).or_insert_with(|| toml::Value::Table(toml::Table::new()));
    let section = section
        .as_table_mut()
        .ok_or_else(|| invalid_setting(format!("--set {flag}: {name} is not in a section")))?;
    section.insert(key.to_owned(), value);
    Ok(())
}

/// Sets `setting` to the value that the user has given, if there is one. Fails if the value is not allowed.
pub(crate) fn set<T: std::fmt::Debug>(
    name: &str,
    setting: &mut T,
    given: Option<T>,
    allowed: impl Fn(&T) -> bool,
) -> Result<(), ExitError> {
    let Some(given) = given else { return Ok(()) };
    if !allowed(&given) {
        return Err(invalid_setting(format!("{name} = {given:?} is out of its range (docs/settings.md)")));
    }
    *setting = given;
    Ok(())
}

/// Returns a condition for [`set`]: the value must be from `least` to `most`.
pub(crate) fn within<T: PartialOrd>(least: T, most: T) -> impl Fn(&T) -> bool {
    move |given| (&least..=&most).contains(&given)
}

/// Returns the error for an invalid setting.
pub(crate) fn invalid_setting(message: String) -> ExitError {
    ExitError::new(ExitReason::Settings, format!("settings: {message}"))
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::cli::{Cli, Command};

    /// Returns the source of the certificates of a node that listens only on loopback addresses.
    fn certificates(settings: &Settings) -> Result<Option<tls_settings::CertificateSource>, ExitError> {
        let Command::Start(options) = Cli::parse_from(["holdfast", "start"]).command else {
            panic!("the command is `start`")
        };
        settings.certificates(&ListenerPolicy::new(&options, settings)?, None)
    }

    fn read(flags: &[&str]) -> Result<Settings, ExitError> {
        Settings::read(None, &flags.iter().map(|flag| (*flag).to_owned()).collect::<Vec<_>>())
    }

    #[test]
    fn options_are_parsed_and_invalid_settings_are_rejected() {
        let given =
            ["cql.filtering=strict", "memory.budget_bytes=2000000", "repair.early_interval_ms=600000"];
        let components = read(&given).and_then(|settings| settings.components()).expect("known names");
        assert_eq!(components.cql.filtering, cql::Filtering::Strict);
        assert_eq!(components.node.memory_budget_bytes, 2_000_000);
        assert_eq!(components.node.repair.early_interval, Duration::from_secs(600));
        for wrong in ["cql.filterin=strict", "memory.budget_bytes=many", "x", "x=y", "nothing.at_all=1"] {
            let error = read(&[wrong]).expect_err(wrong);
            assert_eq!(error.exit, ExitReason::Settings);
        }
        for (given, wanted) in [
            (&["zookeeper.tls=optional"][..], "zookeeper.tls needs tls.certificate"),
            (&["tls.certificate=a"], "tls.key"),
            (&["tls.key=a"], "tls.certificate"),
            (&["tls.client_ca=a"], "tls.certificate"),
            (&["tls.certificate=a", "tls.key=b", "tls.client_auth=want"], "tls.client_ca"),
            (&["node.certificate=a", "node.key=b"], "node.ca"),
            (&["tls.certificate=a", "tls.key=b", "tls.reload_ms=1"], "tls.reload_ms"),
        ] {
            let result = read(given).and_then(|settings| {
                certificates(&settings)?;
                settings.peers().map(drop)
            });
            assert!(result.is_err_and(|error| error.message.contains(wanted)), "{given:?}");
        }
        let given = ["cql.tls=required", "tls.certificate=a", "tls.key=b", "tls.client_ca=c"];
        let settings = read(&given).expect("known names");
        assert_eq!(
            Protocol::ALL.map(|protocol| settings.tls(protocol)),
            [Some(TlsSetting::Required), None, None, None, None]
        );
        assert!(certificates(&settings).expect("complete").is_some());
        for (name, value) in [
            ("log.group_commit_wait_us", 1_000_000),
            ("repair.early_interval_ms", 1),
            ("etcd.auto_compaction_ms", 1),
        ] {
            let result =
                read(&[&format!("{name}={value}")]).and_then(|settings| settings.components().map(|_| ()));
            assert!(result.is_err_and(|error| error.message.contains(name)));
        }
    }
}
