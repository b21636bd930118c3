//! Reads the settings of a node from a TOML file and the `--set` options, and converts them for each component.
//!
//! Each component has its own settings type, which defines the defaults and explains them. This module defines the
//! names that users may set, except those of client protocols, which read their own sections. `docs/settings.md` lists
//! all names.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    time::Duration,
};

use core_types::Error;
use protocol_common::{
    ConnectionLimits, ConnectionQuota, NodeLimits, ProtocolSettings, SettingsSection, any_value, within,
};

use crate::{
    exit::{ExitError, invalid_setting},
    logging::{self, LogSettings},
    memory_total::{MIN_TOTAL_BYTES, MemoryTotal},
    protocols::{Protocol, client_protocols},
    tls_settings::{self, PeerCertificates, TlsSetting, TlsSettings},
};

/// All settings that users may set. A setting that is missing has its default.
#[derive(Debug)]
pub(crate) struct Settings {
    node: node::Settings,
    /// `None` until the user or [`Settings::fit_into_system`] sets it.
    memory_total: Option<MemoryTotal>,
    /// `true` if the node's disk is in its memory.
    is_in_memory: bool,
    /// Section of each client protocol, in the order of [`client_protocols`].
    protocols: Vec<SettingsSection>,
    listener_tls: BTreeMap<Protocol, TlsSetting>,
    requires_login: Option<bool>,
    pub(crate) logging: LogSettings,
    audit_bytes: u64,
    encryption_key_file: Option<PathBuf>,
    tls: TlsSettings,
    peers: PeerCertificates,
}

/// Settings of the components of a node.
pub(crate) struct ComponentSettings {
    pub(crate) node: node::Settings,
    /// Settings of each client protocol, in the order of [`client_protocols`].
    pub(crate) protocols: Vec<Box<dyn ProtocolSettings>>,
    /// Connections and memory that the clients of all protocols share.
    pub(crate) client_quota: ConnectionQuota,
    /// Capacity of the disk of `--in-memory`, or 0.
    pub(crate) memory_disk_bytes: usize,
    /// Number of temporary files that may be open at once.
    pub(crate) max_temporary_files: usize,
    /// Limits for connections to the HTTP API.
    pub(crate) http: ConnectionLimits,
    /// Limits for connections to other nodes.
    pub(crate) transport: transport::Settings,
    /// Maximum size of the audit log, in bytes. 0 means that there is none.
    pub(crate) audit_bytes: u64,
}

impl ComponentSettings {
    /// Returns the settings of the client protocol whose type of settings is `T`.
    pub(crate) fn of_protocol<T: ProtocolSettings>(&mut self) -> &mut T {
        let mut all = self.protocols.iter_mut().map(|settings| &mut **settings as &mut dyn std::any::Any);
        all.find_map(|settings| settings.downcast_mut()).expect("the protocol is installed")
    }
}

/// Default maximum size of the audit log, in bytes. This is enough for about 400,000 lines.
const AUDIT_BYTES: u64 = 64 << 20;
/// Zstandard's default compression level. Higher levels are slower and save little space.
const ZSTD_LEVEL: u8 = 3;

/// Removes a section from all settings, and lets `read` read it. Fails if it has other keys too.
fn read_section<T>(
    all: &mut toml::Table,
    name: &'static str,
    read: impl FnOnce(&mut SettingsSection) -> Result<T, Error>,
) -> Result<T, Error> {
    let mut section = SettingsSection::take(all, name)?;
    let value = read(&mut section)?;
    section.finish().map(|()| value)
}

fn read_node(all: &mut toml::Table, memory_total: &mut Option<MemoryTotal>) -> Result<node::Settings, Error> {
    let mut node = node::Settings::default();
    read_section(all, "cluster", |section| {
        let is_name = |name: &String| (1..=255).contains(&name.len());
        section.read("name", &mut node.cluster_name, |name| !name.is_empty())?;
        let region = section.get("region", is_name)?;
        let zone = section.get("zone", is_name)?;
        node.unnamed = node::UnnamedPlaces { region: region.is_none(), zone: zone.is_none() };
        region.into_iter().for_each(|region| node.locality.region = region);
        zone.into_iter().for_each(|zone| node.locality.zone = zone);
        node.locality.machine = section.get("machine", is_name)?;
        section.read("nearly_full_percent", &mut node.nearly_full_percent, within(30, 100))?;
        node.catch_up_bytes = section.get("catch_up_bytes", within(64 << 10, usize::MAX))?;
        if let Some(rate) = section.get("snapshot_bytes_per_second", within(64 << 10, 1u64 << 40))? {
            node.groups.snapshot_tick_bytes = (rate as f64 * node::TICK.as_secs_f64()) as usize;
        }
        section.read("leases", &mut node.groups.leases_enabled, any_value)
    })?;
    read_section(all, "memory", |section| {
        *memory_total = section.get("total_bytes", within(MIN_TOTAL_BYTES, usize::MAX))?.map(MemoryTotal);
        section.read("budget_bytes", &mut node.memory_budget_bytes, within(1 << 20, usize::MAX))
    })?;
    read_section(all, "log", |section| {
        let log = &mut node.log;
        section.read("segment_bytes", &mut log.segment_bytes, within(256 << 10, 1 << 30))?;
        section.read("max_record_bytes", &mut log.max_record_bytes, within(1 << 10, 16 << 20))?;
        section.read("queue_bytes", &mut log.queue_bytes, within(64 << 10, 1 << 30))?;
        section.read("group_commit_wait_us", &mut log.group_commit_wait_us, within(0, 10_000))?;
        section.read("prewrite_bytes", &mut log.prewrite_bytes, within(0, 32 << 20))?;
        section.read("retained_bytes", &mut node.log_retained_bytes, within(64 << 10, 1 << 40))
    })?;
    read_section(all, "engine", |section| {
        if let Some(ms) = section.get("erasure_interval_ms", within(1_000, 365 * 86_400_000))? {
            node.erasure_interval = Duration::from_millis(ms);
        }
        section.read("read_threads", &mut node.read_threads, within(2, 256))?;
        read_engine(section, &mut node.tree)
    })?;
    read_section(all, "objects", |section| {
        let objects = node.objects.insert(node::ObjectSettings::default());
        if let Some(ms) = section.get("release_delay_ms", within(0, 86_400_000))? {
            objects.release_delay = Duration::from_millis(ms);
        }
        section.read("history_ms", &mut objects.history_ms, within(1_000, 86_400_000))?;
        section.read("range_bytes", &mut objects.range_bytes, within(64 << 10, 1 << 40))?;
        if let Some(count) = section.get("writes_at_once", within(1, 16))? {
            objects.writes_at_once = count as usize;
        }
        Ok(())
    })?;
    read_section(all, "repair", |section| {
        if let Some(ms) = section.get("early_interval_ms", within(60_000, 86_400_000))? {
            node.repair.early_interval = Duration::from_millis(ms);
        }
        section.read("early_deletions", &mut node.repair.early_deletions, within(1, 1_000_000_000_000))
    })?;
    Ok(node)
}

fn read_engine(section: &mut SettingsSection, tree: &mut node::TreeSettings) -> Result<(), Error> {
    use node::Compression::{Lz4, None, Zstd};
    section.read("cache_bytes", &mut tree.cache_bytes, any_value)?;
    section.read("memtable_bytes", &mut tree.memtable_bytes, within(64 << 10, 1 << 30))?;
    section.read("block_bytes", &mut tree.block_bytes, within(512, 1 << 20))?;
    let least = (tree.block_bytes as u64).max(64 << 10);
    section.read("file_bytes", &mut tree.file_bytes, within(least, 1 << 30))?;
    section.read("level_bytes", &mut tree.base_level_bytes, within(64 << 10, 1 << 40))?;
    let methods = [("none", None), ("lz4", Lz4), ("zstd", Zstd { level: ZSTD_LEVEL })];
    section.read_choice("compression", &mut tree.compression, &methods)
}

/// Removes the sections `PROTOCOL.NAME` of further listeners. Returns their only setting, which is `tls`.
fn take_named_listeners(
    all: &mut toml::Table,
    protocol: Protocol,
) -> Result<Vec<(Protocol, TlsSetting)>, Error> {
    let (Some(toml::Value::Table(own)), mut found) = (all.get_mut(protocol.name()), Vec::new()) else {
        return Ok(Vec::new());
    };
    for name in Vec::from_iter(own.iter().filter(|(_, value)| value.is_table()).map(|(name, _)| name.clone()))
    {
        let Ok(listener) = protocol.with_name(&name) else { continue };
        let mut table =
            toml::Table::from_iter(own.remove(&name).map(|value| (listener.name().to_owned(), value)));
        found.extend(
            read_section(&mut table, listener.name(), |section| section.get("tls", any_value))?
                .map(|tls| (listener, tls)),
        );
    }
    Ok(found)
}

impl Settings {
    fn from_table(mut all: toml::Table) -> Result<Settings, Error> {
        let (mut protocols, mut listener_tls) = (Vec::new(), BTreeMap::new());
        // The protocol between nodes always uses TLS, with certificates of its own.
        for protocol in Protocol::all().filter(|protocol| *protocol != Protocol::Node) {
            listener_tls.extend(take_named_listeners(&mut all, protocol)?);
            let mut section = SettingsSection::take(&mut all, protocol.name())?;
            listener_tls.extend(section.get("tls", any_value)?.map(|tls: TlsSetting| (protocol, tls)));
            match protocol {
                Protocol::Client(_) => protocols.push(section),
                Protocol::Named(..) | Protocol::Http | Protocol::Node => section.finish()?,
            }
        }
        let is_size = |bytes: &u64| *bytes == 0 || within(64 << 10, 1 << 40)(bytes);
        let all = &mut all;
        let mut memory_total = None;
        let settings = Settings {
            node: read_node(all, &mut memory_total)?,
            memory_total,
            is_in_memory: false,
            protocols,
            listener_tls,
            requires_login: read_section(all, "auth", |section| section.get("required", any_value))?,
            logging: read_section(all, logging::SECTION, |section| LogSettings::DEFAULT.read(section))?,
            audit_bytes: read_section(all, "audit", |section| section.get("max_bytes", is_size))?
                .unwrap_or(AUDIT_BYTES),
            encryption_key_file: read_section(all, "encryption", |section| {
                section.get("key_file", any_value)
            })?,
            tls: read_section(all, "tls", TlsSettings::read)?,
            peers: read_section(all, "node", PeerCertificates::read)?,
        };
        match all.keys().next() {
            Some(name) => Err(Error::invalid(format!("the section {name} is unknown (docs/settings.md)"))),
            None => Ok(settings),
        }
    }

    /// Takes the memory of the system as the total, unless the user has set one, and tells the allocator its part.
    pub(crate) fn fit_into_system(&mut self, is_in_memory: bool) {
        let MemoryTotal(total_bytes) = *self.memory_total.get_or_insert_with(MemoryTotal::of_system);
        self.is_in_memory = is_in_memory;
        runtime::limit_unused_memory(total_bytes.max(MIN_TOTAL_BYTES) / 16);
        if total_bytes < MIN_TOTAL_BYTES {
            tracing::warn!(
                "this node has {} MiB of memory, but many busy clients need {} MiB",
                total_bytes >> 20,
                MIN_TOTAL_BYTES >> 20
            );
        } else if self.node.memory_budget_bytes
            > (total_bytes / 4).max(node::Settings::default().memory_budget_bytes)
        {
            tracing::warn!(
                "memory.budget_bytes is lowered to fit into this node's {} MiB (memory.total_bytes)",
                total_bytes >> 20
            );
        }
    }

    /// Returns the settings of each component: its defaults, changed by the values that the user has set.
    pub(crate) fn components(&self) -> Result<ComponentSettings, ExitError> {
        let (mut node, mut protocols) = (self.node.clone(), Vec::new());
        let total = self.memory_total.unwrap_or(MemoryTotal::UNLIMITED);
        total.limit_data(&mut node, self.is_in_memory);
        let limits = NodeLimits {
            memory_budget_bytes: node.memory_budget_bytes,
            max_state_bytes: total.max_state_bytes(),
        };
        for (spec, mut section) in client_protocols().iter().zip(self.protocols.clone()) {
            let settings = (spec.configure)(&mut section, limits).map_err(rejected)?;
            let bytes = settings.state_machine_bytes();
            node.state_machine_bytes.extend(spec.groups.iter().map(|(group, _)| (*group, bytes)));
            protocols.push(settings);
            section.finish().map_err(rejected)?;
        }
        node.state_machine_bytes.insert(api::OBJECTS_GROUP, node::OBJECT_INDEX_BYTES);

        // A disk in memory holds the write-ahead log and the SSTs, which the budget does not include.
        let memory_disk_bytes = if self.is_in_memory { node.memory_budget_bytes.max(256 << 20) } else { 0 };
        let memory = total.of_clients(&node, memory_disk_bytes);
        let quota = || ConnectionQuota::default().with_memory(memory.clone());
        Ok(ComponentSettings {
            node,
            protocols,
            client_quota: quota(),
            memory_disk_bytes,
            max_temporary_files: usize::MAX,
            http: ConnectionLimits { quota: quota(), ..ConnectionLimits::default() },
            transport: transport::Settings::default(),
            audit_bytes: self.audit_bytes,
        })
    }

    /// Returns whether clients must log in, if the user has set this.
    pub(crate) fn requires_login(&self) -> Option<bool> {
        self.requires_login
    }

    /// Returns the file with the master key of the data directory, if the user has set it.
    pub(crate) fn encryption_key_file(&self) -> Option<&Path> {
        self.encryption_key_file.as_deref()
    }

    /// Lists the listeners for which the user has set `tls`.
    pub(crate) fn listeners_with_tls(&self) -> impl Iterator<Item = Protocol> {
        self.listener_tls.keys().copied()
    }

    /// Returns the TLS setting of a protocol, if the user has set it.
    pub(crate) fn tls(&self, protocol: Protocol) -> Option<TlsSetting> {
        self.listener_tls.get(&protocol).copied()
    }

    /// Returns the source of the certificates for the client protocols, if there is one. See [`TlsSettings::plan`].
    pub(crate) fn certificates(
        &self,
        own: Option<PathBuf>,
        error_if_missing: Option<ExitError>,
    ) -> Result<Option<tls_settings::CertificateSource>, ExitError> {
        self.tls.plan(own, error_if_missing)
    }

    /// Returns the certificate files for the protocol between nodes, if they are configured.
    pub(crate) fn peers(&self) -> Result<Option<::tls::CertificateFiles>, ExitError> {
        self.peers.files()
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
        Settings::from_table(table).map_err(rejected)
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
    let (sections, key) = name
        .rsplit_once('.')
        .ok_or_else(|| invalid_setting(format!("--set {flag}: a name has the form section.name")))?;
    let parsed = format!("v = {value}").parse::<toml::Table>().ok().and_then(|mut table| table.remove("v"));
    let value = parsed.unwrap_or_else(|| toml::Value::String(value.to_owned()));
    let section = sections.split('.').try_fold(table, |outer, section| {
        outer.entry(section).or_insert_with(|| toml::Value::Table(toml::Table::new())).as_table_mut()
    });
    let section =
        section.ok_or_else(|| invalid_setting(format!("--set {flag}: {name} is not in a section")))?;
    section.insert(key.to_owned(), value);
    Ok(())
}

fn rejected(cause: Error) -> ExitError {
    invalid_setting(cause.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::exit::ExitReason;

    fn read(flags: &[&str]) -> Result<Settings, ExitError> {
        Settings::read(None, &flags.iter().map(|flag| (*flag).to_owned()).collect::<Vec<_>>())
    }

    #[test]
    fn options_are_parsed_and_invalid_settings_are_rejected() {
        let given =
            ["cql.filtering=strict", "memory.budget_bytes=2000000", "repair.early_interval_ms=600000"];
        let mut components = read(&given).and_then(|settings| settings.components()).expect("known names");
        assert_eq!(components.of_protocol::<cql::Settings>().filtering, cql::Filtering::Strict);
        assert_eq!(components.node.memory_budget_bytes, 2_000_000);
        // ZooKeeper's cache, nothing for etcd, Kafka's groups, and the conflict window of SQL.
        let guaranteed: Vec<_> = components.node.state_machine_bytes.values().copied().collect();
        assert_eq!(guaranteed, [250_000, 0, 250_000, 16 << 20, 16 << 20]);
        assert_eq!(components.node.repair.early_interval, Duration::from_secs(600));
        for wrong in ["cql.filterin=strict", "memory.budget_bytes=many", "x", "x=y", "nothing.at_all=1"] {
            let error = read(&[wrong]).and_then(|settings| settings.components().map(drop)).expect_err(wrong);
            assert_eq!(error.exit, ExitReason::Settings);
        }
        for (given, wanted) in [
            (&["tls.certificate=a"][..], "tls.key"),
            (&["tls.key=a"], "tls.certificate"),
            (&["tls.client_ca=a"], "tls.certificate"),
            (&["tls.certificate=a", "tls.key=b", "tls.client_auth=want"], "tls.client_ca"),
            (&["node.certificate=a", "node.key=b"], "node.ca"),
            (&["tls.certificate=a", "tls.key=b", "tls.reload_ms=1"], "tls.reload_ms"),
        ] {
            let result = read(given).and_then(|settings| {
                settings.certificates(None, None)?;
                settings.peers().map(drop)
            });
            assert!(result.is_err_and(|error| error.message.contains(wanted)), "{given:?}");
        }
        let given = ["cql.tls=required", "tls.certificate=a", "tls.key=b", "tls.client_ca=c"];
        let settings = read(&given).expect("known names");
        assert_eq!(
            Protocol::all()
                .filter_map(|protocol| Some((protocol.name(), settings.tls(protocol)?)))
                .collect::<Vec<_>>(),
            [("cql", TlsSetting::Required)]
        );
        assert!(settings.certificates(None, None).expect("complete").is_some());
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
