//! Checks the options of keyspaces and tables, and provides their default values.
//!
//! The catalog stores the options of a table as one flat map. If the value of an option is itself a map, each of its
//! keys has an entry `option.key`. ALTER TABLE cannot remove an entry, so an empty value marks a removed key.
//! [`TableOptions::read`] converts the flat map back to options, with Cassandra's default for each missing option.
//!
//! Most options tune Cassandra's storage engine and have no effect in Holdfast. These options are still checked and
//! stored, because clients read them back.

use std::collections::BTreeMap;

use super::first_duplicate;
use crate::{
    cql_error::CqlError,
    syntax::Property,
    types::{java_double, uuid},
};

/// All options of a table, as clients see them in `system_schema.tables`.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct TableOptions {
    pub(crate) additional_write_policy: String,
    pub(crate) allow_auto_snapshot: bool,
    pub(crate) bloom_filter_fp_chance: f64,
    pub(crate) caching: BTreeMap<String, String>,
    pub(crate) cdc: bool,
    pub(crate) comment: String,
    pub(crate) compaction: BTreeMap<String, String>,
    pub(crate) compression: BTreeMap<String, String>,
    pub(crate) crc_check_chance: f64,
    pub(crate) default_time_to_live: i32,
    pub(crate) gc_grace_seconds: i32,
    pub(crate) incremental_backups: bool,
    pub(crate) max_index_interval: i32,
    pub(crate) memtable: String,
    pub(crate) memtable_flush_period_in_ms: i32,
    pub(crate) min_index_interval: i32,
    pub(crate) read_repair: String,
    pub(crate) speculative_retry: String,
}

/// The kind of values that an option accepts.
#[derive(Clone, Copy)]
enum OptionType {
    Text,
    Bool,
    /// An integer that is not less than this minimum.
    Int(i32),
    /// A number between 0 and 1.
    Fraction,
    Map,
    OneOf(&'static [&'static str]),
    /// A condition for sending a further request, such as `99p`, `10ms` or `MIN(99p,50ms)`.
    RetryPolicy,
}

/// All table options with the kind of their values, sorted by name for a binary search.
const TABLE_OPTIONS: &[(&str, OptionType)] = &[
    ("additional_write_policy", OptionType::RetryPolicy),
    ("allow_auto_snapshot", OptionType::Bool),
    ("bloom_filter_fp_chance", OptionType::Fraction),
    ("caching", OptionType::Map),
    ("cdc", OptionType::Bool),
    ("comment", OptionType::Text),
    ("compaction", OptionType::Map),
    ("compression", OptionType::Map),
    ("crc_check_chance", OptionType::Fraction),
    ("default_time_to_live", OptionType::Int(0)),
    ("extensions", OptionType::Map),
    ("gc_grace_seconds", OptionType::Int(0)),
    ("id", OptionType::Text),
    ("incremental_backups", OptionType::Bool),
    ("max_index_interval", OptionType::Int(1)),
    ("memtable", OptionType::Text),
    ("memtable_flush_period_in_ms", OptionType::Int(0)),
    ("min_index_interval", OptionType::Int(1)),
    ("read_repair", OptionType::OneOf(&["BLOCKING", "NONE"])),
    ("speculative_retry", OptionType::RetryPolicy),
];

/// Lower bound of the option `bloom_filter_fp_chance`, which must be larger than this number. Cassandra's Bloom filters
/// cannot have a lower rate of false positives.
const MIN_FALSE_POSITIVES: f64 = 6.71e-5;
const COMPACTION_PACKAGE: &str = "org.apache.cassandra.db.compaction.";
/// The compaction strategies that Cassandra includes.
const COMPACTION_CLASSES: [&str; 4] = [
    "LeveledCompactionStrategy",
    "SizeTieredCompactionStrategy",
    "TimeWindowCompactionStrategy",
    "UnifiedCompactionStrategy",
];

/// Maximum time to live, in seconds: 20 years (Cassandra's `MAX_TTL`).
pub(crate) const MAX_TTL_SECONDS: i32 = 20 * 365 * 24 * 60 * 60;

/// Checks the options of CREATE TABLE and returns them as the flat map that the catalog stores.
///
/// # Errors
/// Fails if an option does not exist or has an invalid value.
pub(super) fn table_options(properties: &[(String, Property)]) -> Result<BTreeMap<String, String>, CqlError> {
    let mut options = BTreeMap::new();
    for (name, value) in properties {
        let Ok(found) = TABLE_OPTIONS.binary_search_by(|(known, _)| known.cmp(&name.as_str())) else {
            return Err(CqlError::Syntax(format!("Unknown property '{name}'")));
        };
        match (TABLE_OPTIONS[found].1, value) {
            (OptionType::Map, Property::Map(entries)) => {
                check_map(name, entries)?;
                options.extend(entries.iter().map(|(key, value)| (format!("{name}.{key}"), value.clone())));
                // As in Cassandra, an empty map turns compression off.
                if name == "compression" && entries.is_empty() {
                    options.insert("compression.enabled".to_owned(), "false".to_owned());
                }
                // Record that the statement has this option. Even an empty map replaces the default map.
                options.insert(name.clone(), String::new());
            }
            (OptionType::Map, Property::Text(_)) => return Err(not_a_map(name)),
            (_, Property::Map(_)) => return Err(not_a_string(name)),
            (option_type, Property::Text(text)) => {
                check(name, option_type, text)?;
                options.insert(name.clone(), text.clone());
            }
        }
    }
    // The id is not an option in the catalog: see `table_id`.
    options.remove("id");
    for (name, class) in [("compaction", "compaction.class"), ("compression", "compression.class")] {
        let off = options.get("compression.enabled").is_some_and(|on| !on.eq_ignore_ascii_case("true"));
        if !options.contains_key(class) && options.contains_key(name) && !(name == "compression" && off) {
            let end = if name == "compression" { "." } else { "" };
            return Err(CqlError::Config(format!("Missing sub-option 'class' for the '{name}' option{end}")));
        }
    }
    let threshold =
        |name, default: i32| options.get(name).and_then(|count| count.parse().ok()).unwrap_or(default);
    let (min, max) = (threshold("compaction.min_threshold", 4), threshold("compaction.max_threshold", 32));
    if min > max {
        let problem = format!(
            "Min compaction threshold (got {min}) cannot be greater than max compaction threshold (got {max})"
        );
        return Err(CqlError::Config(problem));
    }
    options.get("compression.class").map_or(Ok(()), |class| check_compressor(class))?;
    Ok(options)
}

/// Fails unless Cassandra has this compressor. Those of other products may promise more than compression, such as encryption.
fn check_compressor(class: &str) -> Result<(), CqlError> {
    const PACKAGE: &str = "org.apache.cassandra.io.compress.";
    let kind = class.strip_prefix(PACKAGE).unwrap_or(class).strip_suffix("Compressor");
    if kind.is_some_and(|kind| ["LZ4", "Snappy", "Deflate", "Zstd", "Noop"].contains(&kind)) {
        return Ok(());
    }
    let package = if class.contains('.') { "" } else { PACKAGE };
    Err(CqlError::Config(format!("Could not create Compression for type {package}{class}")))
}

/// Returns the id in the options of CREATE TABLE, or 0 if the statement does not define one. The options must be valid.
///
/// # Errors
/// Fails if the id is not a UUID.
pub(super) fn table_id(properties: &[(String, Property)]) -> Result<u128, CqlError> {
    let id = properties.iter().find_map(|(name, value)| match value {
        Property::Text(text) if name == "id" => Some(text),
        _ => None,
    });
    let Some(id) = id else { return Ok(0) };
    uuid::from_text(id).ok_or_else(|| CqlError::Config("Invalid table id".to_owned()))
}

/// Checks the options of ALTER TABLE and returns the entries that they change in the flat map. `current` is the flat
/// map of the table.
///
/// # Errors
/// Fails if an option does not exist, has an invalid value or cannot be changed.
pub(super) fn altered_options(
    properties: &[(String, Property)],
    current: &BTreeMap<String, String>,
) -> Result<BTreeMap<String, String>, CqlError> {
    if properties.iter().any(|(name, _)| name == "id") {
        return Err(CqlError::Config("Cannot alter table id.".to_owned()));
    }
    let mut options = table_options(properties)?;
    // A new map replaces the whole old map.
    for key in current.keys() {
        let is_replaced = key.split_once('.').is_some_and(|(name, _)| options.contains_key(name));
        if is_replaced && !options.contains_key(key) {
            options.insert(key.clone(), String::new());
        }
    }
    Ok(options)
}

/// Rejects a statement that contains the same property twice.
pub(super) fn reject_duplicates(properties: &[(String, Property)]) -> Result<(), CqlError> {
    match first_duplicate(properties.iter().map(|(name, _)| name)) {
        Some(name) => Err(CqlError::Syntax(format!("Multiple definitions for property '{name}'"))),
        None => Ok(()),
    }
}

/// Parses the boolean value of the property `name`. The accepted words are the same as in Cassandra.
///
/// # Errors
/// Fails if `text` is not a boolean.
pub(super) fn boolean(name: &str, text: &str) -> Result<bool, CqlError> {
    match text.to_ascii_lowercase().as_str() {
        "true" | "1" | "yes" => Ok(true),
        "false" | "0" | "no" => Ok(false),
        _ => Err(CqlError::Syntax(format!(
            "Invalid boolean value {text} for '{name}'. Positive values can be '1', 'true' or 'yes'. Negative values \
             can be '0', 'false' or 'no'."
        ))),
    }
}

pub(super) fn not_a_map(name: &str) -> CqlError {
    CqlError::Syntax(format!("Invalid value for property '{name}'. It should be a map."))
}

pub(super) fn not_a_string(name: &str) -> CqlError {
    CqlError::Syntax(format!("Invalid value for property '{name}'. It should be a string"))
}

/// Checks the entries of an option whose value is a map. Entries whose valid values are unknown to Holdfast are
/// accepted.
fn check_map(name: &str, entries: &[(String, String)]) -> Result<(), CqlError> {
    let wrong = |message: String| Err(CqlError::Config(message));
    for (key, value) in entries {
        match (name, key.as_str()) {
            ("caching", "keys") if !is_word(value, &["ALL", "NONE"]) => {
                return wrong(format!(
                    "Invalid value '{value}' for caching sub-option 'keys': only 'ALL' and 'NONE' are allowed"
                ));
            }
            ("caching", "rows_per_partition")
                if !is_word(value, &["ALL", "NONE"]) && value.parse::<i32>().is_err() =>
            {
                return wrong(format!(
                    "Invalid value '{value}' for caching sub-option 'rows_per_partition': only 'ALL', 'NONE', and \
                     integer values are allowed"
                ));
            }
            ("caching", "keys" | "rows_per_partition") => {}
            ("caching", other) => {
                return wrong(format!(
                    "Invalid caching sub-options [{other}]: only 'keys' and 'rows_per_partition' are allowed"
                ));
            }
            ("compaction", "min_threshold" | "max_threshold")
                if !value.parse().is_ok_and(|count: i32| count >= 2) =>
            {
                return wrong(format!(
                    "Invalid value {value} for 'compaction' sub-option '{key}' - must be an integer above 1"
                ));
            }
            ("compaction", "class") => {
                let class = value.strip_prefix(COMPACTION_PACKAGE).unwrap_or(value);
                if !COMPACTION_CLASSES.contains(&class) {
                    let package = if class.contains('.') { "" } else { COMPACTION_PACKAGE };
                    return wrong(format!("Unable to find compaction strategy class '{package}{class}'"));
                }
            }
            _ => {}
        }
    }
    Ok(())
}

fn is_retry_policy(text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    let number = |part: &str, unit: &str| part.trim().strip_suffix(unit)?.parse::<f64>().ok();
    let is_delay = |part: &str| number(part, "ms").is_some_and(|delay_ms| delay_ms >= 0.0);
    let is_percentile = |part: &str| {
        number(part, "p")
            .or_else(|| number(part, "percentile"))
            .is_some_and(|share| share > 0.0 && share < 100.0)
    };
    let pair =
        ["min(", "max("].iter().find_map(|name| text.strip_prefix(name)?.strip_suffix(')')?.split_once(','));
    match pair {
        Some((one, other)) => is_delay(one) && is_percentile(other) || is_percentile(one) && is_delay(other),
        None => is_word(&text, &["always", "never", "none"]) || is_delay(&text) || is_percentile(&text),
    }
}

fn is_word(value: &str, words: &[&str]) -> bool {
    words.iter().any(|word| word.eq_ignore_ascii_case(value))
}

fn check(name: &str, option_type: OptionType, text: &str) -> Result<(), CqlError> {
    let wrong = |wanted: &str| Err(CqlError::Syntax(format!("Invalid {wanted} value {text} for '{name}'")));
    match option_type {
        OptionType::Text | OptionType::Map => Ok(()),
        OptionType::RetryPolicy if is_retry_policy(text) => Ok(()),
        OptionType::RetryPolicy => Err(CqlError::Config(format!("Invalid value {text} for option '{name}'"))),
        OptionType::Bool => boolean(name, text).map(|_| ()),
        OptionType::Int(least) => match text.parse::<i32>() {
            Err(_) => wrong("integer"),
            Ok(value) if value < least => Err(CqlError::Config(format!(
                "{name} must be greater than or equal to {least} (got {value})"
            ))),
            Ok(value) if name == "default_time_to_live" && value > MAX_TTL_SECONDS => Err(CqlError::Config(
                format!("default_time_to_live must be less than or equal to {MAX_TTL_SECONDS} (got {value})"),
            )),
            Ok(_) => Ok(()),
        },
        OptionType::Fraction => match text.parse::<f64>() {
            Ok(value)
                if name == "bloom_filter_fp_chance" && !(value > MIN_FALSE_POSITIVES && value <= 1.0) =>
            {
                Err(CqlError::Config(format!(
                    "{name} must be larger than 6.71E-5 and less than or equal to 1.0 (got {})",
                    java_double(value)
                )))
            }
            Ok(value) if (0.0..=1.0).contains(&value) => Ok(()),
            Ok(value) => Err(CqlError::Config(format!(
                "{name} must be larger than or equal to 0 and smaller than or equal to 1.0 (got {})",
                java_double(value)
            ))),
            Err(_) => wrong("double"),
        },
        OptionType::OneOf(words) if words.iter().any(|word| word.eq_ignore_ascii_case(text)) => Ok(()),
        OptionType::OneOf(words) => Err(CqlError::Config(format!(
            "Invalid value {text} for option '{name}'; it is one of {}",
            words.join(", ")
        ))),
    }
}

impl TableOptions {
    /// Converts the flat map in the catalog to the options of a table.
    pub(crate) fn read(options: &BTreeMap<String, String>) -> TableOptions {
        let text = |name: &str, default: &str| options.get(name).map_or(default, String::as_str).to_owned();
        let int =
            |name: &str, default: i32| options.get(name).and_then(|v| v.parse().ok()).unwrap_or(default);
        let fraction =
            |name: &str, default: f64| options.get(name).and_then(|v| v.parse().ok()).unwrap_or(default);
        let flag = |name: &str, default: bool| {
            options.get(name).map_or(default, |value| boolean(name, value) == Ok(true))
        };
        let map = |name: &str, defaults: &[(&str, &str)]| -> BTreeMap<String, String> {
            let given = options.iter().filter(|(_, value)| !value.is_empty()).filter_map(|(key, value)| {
                Some((key.strip_prefix(name)?.strip_prefix('.')?.to_owned(), value.clone()))
            });
            let defaults = defaults.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
            if options.contains_key(name) { given.collect() } else { defaults.collect() }
        };
        let full = |mut map: BTreeMap<String, String>, package: &str| {
            if let Some(class) = map.get_mut("class")
                && !class.contains('.')
            {
                *class = format!("{package}.{class}");
            }
            map
        };
        let mut compression =
            full(map("compression", &[("class", "LZ4Compressor")]), "org.apache.cassandra.io.compress");
        // Cassandra shows a chunk length even if the statement has only the class.
        if compression.contains_key("class") {
            compression.entry("chunk_length_in_kb".to_owned()).or_insert_with(|| "16".to_owned());
        }
        TableOptions {
            additional_write_policy: text("additional_write_policy", "99p"),
            allow_auto_snapshot: flag("allow_auto_snapshot", true),
            bloom_filter_fp_chance: fraction("bloom_filter_fp_chance", 0.01),
            caching: map("caching", &[("keys", "ALL"), ("rows_per_partition", "NONE")]),
            cdc: flag("cdc", false),
            comment: text("comment", ""),
            compaction: full(
                map(
                    "compaction",
                    &[
                        ("class", "SizeTieredCompactionStrategy"),
                        ("max_threshold", "32"),
                        ("min_threshold", "4"),
                    ],
                ),
                "org.apache.cassandra.db.compaction",
            ),
            compression,
            crc_check_chance: fraction("crc_check_chance", 1.0),
            default_time_to_live: int("default_time_to_live", 0),
            gc_grace_seconds: int("gc_grace_seconds", 864_000),
            incremental_backups: flag("incremental_backups", true),
            max_index_interval: int("max_index_interval", 2048),
            memtable: text("memtable", "default"),
            memtable_flush_period_in_ms: int("memtable_flush_period_in_ms", 0),
            min_index_interval: int("min_index_interval", 128),
            read_repair: text("read_repair", "BLOCKING").to_uppercase(),
            speculative_retry: text("speculative_retry", "99p"),
        }
    }
}

/// Checks the replication options of CREATE or ALTER KEYSPACE. Returns the options in the form that the catalog stores,
/// and warnings for the client. `previous` contains the options that the keyspace had before, and `datacenters` the
/// number of nodes in each datacenter.
///
/// # Errors
/// Fails if the replication strategy is unknown, if the strategy does not have one of the options, or if a replication
/// factor is invalid.
pub(super) fn replication(
    keyspace: &str,
    given: &[(String, String)],
    previous: &BTreeMap<String, String>,
    datacenters: &BTreeMap<String, u32>,
) -> Result<(BTreeMap<String, String>, Vec<String>), CqlError> {
    const PACKAGE: &str = "org.apache.cassandra.locator.";
    const FACTOR: &str = "replication_factor";
    let mut options: BTreeMap<String, String> = given.iter().cloned().collect();
    let Some(class) = options.remove("class") else {
        return Err(missing_class());
    };
    let class = class.strip_prefix(PACKAGE).unwrap_or(&class).to_owned();
    // A keyspace without a previous replication factor gets 1, like Cassandra's `default_keyspace_rf`.
    let default = || previous.get(FACTOR).map_or("1", String::as_str).to_owned();
    let mut warnings = Vec::new();
    match class.as_str() {
        "SimpleStrategy" => {
            let factor = replication_factor(options.entry(FACTOR.to_owned()).or_insert_with(default))?;
            let nodes: u32 = datacenters.values().sum();
            if factor > nodes {
                warnings.push(format!(
                    "Your replication factor {factor} for keyspace {keyspace} is higher than the number of nodes {nodes}"
                ));
            }
            if let Some(other) = options.keys().find(|name| *name != FACTOR) {
                return Err(unrecognized(other, &class, keyspace));
            }
        }
        "NetworkTopologyStrategy" => {
            // `replication_factor` applies to each datacenter that has no replication factor yet, neither from this
            // statement nor from an earlier one.
            let factor = options.remove(FACTOR);
            if let Some(factor) = factor.or_else(|| options.is_empty().then(default)) {
                let others = previous.iter().filter(|(name, _)| !matches!(name.as_str(), "class" | FACTOR));
                for (datacenter, factor) in others {
                    options.entry(datacenter.clone()).or_insert_with(|| factor.clone());
                }
                for datacenter in datacenters.keys() {
                    options.entry(datacenter.clone()).or_insert_with(|| factor.clone());
                }
            }
            options.retain(|_, factor| factor != "0");
            if options.is_empty() {
                return Err(CqlError::Config(
                    "Configuration for at least one datacenter must be present".to_owned(),
                ));
            }
            for (name, factor) in &options {
                let factor = replication_factor(factor)?;
                let Some(nodes) = datacenters.get(name) else {
                    return Err(unrecognized(name, &class, keyspace));
                };
                if factor > *nodes {
                    warnings.push(format!(
                        "Your replication factor {factor} for keyspace {keyspace} is higher than the number of nodes {nodes} for datacenter {name}"
                    ));
                }
            }
        }
        "LocalStrategy" => {
            return Err(CqlError::invalid(
                "Unable to use given strategy class: LocalStrategy is reserved for internal use.",
            ));
        }
        other => {
            let full = if other.contains('.') { other.to_owned() } else { format!("{PACKAGE}{other}") };
            return Err(CqlError::Config(format!("Unable to find replication strategy class '{full}'")));
        }
    }
    options.insert("class".to_owned(), class);
    Ok((options, warnings))
}

/// Returns Cassandra's error for replication options without a replication strategy.
pub(super) fn missing_class() -> CqlError {
    CqlError::Config("Missing replication strategy class".to_owned())
}

fn unrecognized(option: &str, class: &str, keyspace: &str) -> CqlError {
    CqlError::Config(format!(
        "Unrecognized strategy option {{{option}}} passed to {class} for keyspace {keyspace}"
    ))
}

fn replication_factor(text: &str) -> Result<u32, CqlError> {
    if text.contains('/') {
        return Err(CqlError::Config("Transient replication is not enabled on this node".to_owned()));
    }
    let factor: i32 = text.parse().map_err(|_| CqlError::Config(format!("For input string: \"{text}\"")))?;
    if factor < 0 {
        return Err(CqlError::Config(format!("Replication factor must be non-negative, found {factor}")));
    }
    u32::try_from(factor)
        .ok()
        .filter(|factor| *factor <= 1024)
        .ok_or_else(|| CqlError::Config(format!("Replication factor must be at most 1024, found {text}")))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn missing_options_have_cassandras_defaults() {
        let defaults = TableOptions::read(&BTreeMap::new());
        assert_eq!(defaults.gc_grace_seconds, 864_000);
        assert_eq!(
            defaults.compaction["class"],
            "org.apache.cassandra.db.compaction.SizeTieredCompactionStrategy"
        );
        assert_eq!(defaults.caching["keys"], "ALL");
        assert_eq!(table_options(&[]).unwrap(), BTreeMap::new());
    }

    #[test]
    fn a_compression_class_has_the_default_chunk_length() {
        let class = ("class".to_owned(), "LZ4Compressor".to_owned());
        let given = [("compression".to_owned(), Property::Map(vec![class]))];
        let options = TableOptions::read(&table_options(&given).unwrap());
        assert_eq!(options.compression, TableOptions::read(&BTreeMap::new()).compression);
        assert_eq!(options.compression["chunk_length_in_kb"], "16");
    }

    #[test]
    fn an_empty_map_turns_compression_off() {
        let given = [("compression".to_owned(), Property::Map(Vec::new()))];
        let options = TableOptions::read(&table_options(&given).unwrap());
        assert_eq!(options.compression, [("enabled".to_owned(), "false".to_owned())].into());
    }

    #[test]
    fn given_options_are_read_back() {
        let text = |name: &str, value: &str| (name.to_owned(), Property::Text(value.to_owned()));
        let entry = |key: &str, value: &str| (key.to_owned(), value.to_owned());
        let given = [
            text("comment", "it's"),
            text("cdc", "TRUE"),
            text("read_repair", "none"),
            ("caching".to_owned(), Property::Map(vec![entry("keys", "NONE")])),
            ("compression".to_owned(), Property::Map(vec![entry("enabled", "false")])),
            ("compaction".to_owned(), Property::Map(vec![entry("class", "LeveledCompactionStrategy")])),
        ];
        let options = TableOptions::read(&table_options(&given).unwrap());
        assert_eq!(
            (options.comment.as_str(), options.cdc, options.read_repair.as_str()),
            ("it's", true, "NONE")
        );
        assert_eq!(options.caching, [entry("keys", "NONE")].into());
        assert_eq!(options.compression, [entry("enabled", "false")].into());
        let class = "org.apache.cassandra.db.compaction.LeveledCompactionStrategy";
        assert_eq!(options.compaction, [entry("class", class)].into());
    }

    #[test]
    fn a_map_replaces_the_whole_old_map() {
        let map = |entries: &[(&str, &str)]| {
            let entry = |(key, value): &(&str, &str)| ((*key).to_owned(), (*value).to_owned());
            [("compaction".to_owned(), Property::Map(entries.iter().map(entry).collect()))]
        };
        let (class, leveled) = ("class", "LeveledCompactionStrategy");
        let mut options = table_options(&map(&[(class, leveled), ("min_threshold", "5")])).unwrap();
        let changed = altered_options(&map(&[(class, leveled), ("max_threshold", "9")]), &options).unwrap();
        options.extend(changed);
        let compaction = TableOptions::read(&options).compaction;
        assert_eq!(compaction.keys().collect::<Vec<_>>(), [class, "max_threshold"]);
        let id = [("id".to_owned(), Property::Text("x".to_owned()))];
        assert_eq!(
            altered_options(&id, &options),
            Err(CqlError::Config("Cannot alter table id.".to_owned()))
        );
    }

    #[test]
    fn existing_datacenters_keep_their_replication_factor() {
        let map = |entries: &[(&str, &str)]| -> BTreeMap<String, String> {
            entries.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
        };
        let datacenters: BTreeMap<String, u32> = [("a".to_owned(), 3), ("b".to_owned(), 3)].into();
        let altered = |given: &[(&str, &str)], previous: &[(&str, &str)]| {
            let given: Vec<_> = map(given).into_iter().collect();
            replication("k", &given, &map(previous), &datacenters).map(|(options, _)| options)
        };
        let (simple, topology) = (("class", "SimpleStrategy"), ("class", "NetworkTopologyStrategy"));
        let factor = |factor| ("replication_factor", factor);
        assert_eq!(altered(&[simple], &[simple, factor("2")]), Ok(map(&[simple, factor("2")])));
        assert_eq!(altered(&[simple], &[topology, ("a", "2")]), Ok(map(&[simple, factor("1")])));
        let both = Ok(map(&[topology, ("a", "2"), ("b", "2")]));
        assert_eq!(altered(&[topology], &[simple, factor("2")]), both);
        assert_eq!(altered(&[topology, factor("2")], &[topology, ("a", "2")]), both);
        let other = Ok(map(&[topology, ("a", "1"), ("b", "2")]));
        assert_eq!(altered(&[topology, factor("2")], &[topology, ("a", "1")]), other);
        assert_eq!(altered(&[topology, ("b", "1"), ("a", "0")], &[]), Ok(map(&[topology, ("b", "1")])));
        assert!(altered(&[topology, ("a", "0")], &[]).is_err());
    }

    #[test]
    fn policies_for_retries_and_thresholds_of_compactions_are_checked() {
        for text in ["99p", "99.9PERCENTILE", "10.5ms", "NONE", "always", "MIN(99p, 50ms)", "max(1ms,50p)"] {
            assert!(is_retry_policy(text), "{text}");
        }
        for text in ["", "99", "100p", "-1ms", "often", "MIN(99p,50p)"] {
            assert!(!is_retry_policy(text), "{text}");
        }
        let compaction = |name: &str, count: &str| {
            let entries = [("class", "LeveledCompactionStrategy"), (name, count)];
            let entries = entries.map(|(key, value)| (key.to_owned(), value.to_owned()));
            table_options(&[("compaction".to_owned(), Property::Map(entries.into()))]).is_ok()
        };
        assert!(compaction("min_threshold", "2") && compaction("max_threshold", "4"));
        assert!(
            !compaction("min_threshold", "1")
                && !compaction("min_threshold", "33")
                && !compaction("max_threshold", "x")
        );
    }

    #[test]
    fn only_the_compressors_of_cassandra_are_accepted() {
        assert!(check_compressor("LZ4Compressor").is_ok());
        assert!(check_compressor("org.apache.cassandra.io.compress.ZstdCompressor").is_ok());
        assert!(matches!(check_compressor("EncryptingLZ4Compressor"), Err(CqlError::Config(_))));
    }

    #[test]
    fn option_names_are_sorted_for_the_binary_search() {
        assert!(TABLE_OPTIONS.is_sorted_by_key(|(name, _)| name));
    }
}
