//! Writes the log output to standard error. All its settings can change while the node runs.

mod json_line;

use std::{
    fmt,
    io::{IsTerminal, stderr},
    sync::OnceLock,
};

use core_types::Error;
use protocol_common::{SettingsSection, any_value, request_metrics::slow_log, within};
use runtime::sync::Mutex;
use serde::{Deserialize, Serialize};
use tracing::field::Field;
use tracing_subscriber::{
    Layer, Registry,
    field::MakeExt,
    filter::{LevelFilter, Targets},
    fmt::format::{Writer, debug_fn},
    layer::SubscriberExt,
    reload,
    util::SubscriberInitExt,
};

/// Name of the section of the settings. The section `log` belongs to the write-ahead log.
pub(crate) const SECTION: &str = "logging";
/// Path of the settings in the HTTP API.
pub(crate) const LOGGING_PATH: &str = "/logging";
/// Libraries that log only warnings and errors. Their other lines may contain headers and credentials.
const LIBRARIES: [&str; 5] = ["h2", "hyper", "mio", "object_store", "rustls"];
/// Target of the lines that appear at every level.
const NOTICE: &str = "holdfast";

type Output = Box<dyn Layer<Registry> + Send + Sync>;

static OUTPUT: OnceLock<reload::Handle<Output, Registry>> = OnceLock::new();
static CURRENT: Mutex<LogSettings> = Mutex::new(LogSettings::DEFAULT);

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum LogLevel {
    Error,
    Warn,
    Info,
    Debug,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum LogFormat {
    Text,
    Json,
}

#[derive(Clone, Copy, Debug, Serialize)]
pub(crate) struct LogSettings {
    level: LogLevel,
    format: LogFormat,
    /// Duration from which a request is logged, in milliseconds. With 0, none is logged.
    slow_request_ms: u64,
}

impl LogSettings {
    pub(crate) const DEFAULT: LogSettings =
        LogSettings { level: LogLevel::Warn, format: LogFormat::Text, slow_request_ms: 1000 };

    /// Returns these settings, changed by the values in `section`.
    pub(crate) fn read(mut self, section: &mut SettingsSection) -> Result<LogSettings, Error> {
        section.read("level", &mut self.level, any_value)?;
        section.read("format", &mut self.format, any_value)?;
        section.read("slow_request_ms", &mut self.slow_request_ms, within(0, 86_400_000))?;
        Ok(self)
    }

    fn output(self) -> Output {
        let level = match self.level {
            LogLevel::Error => LevelFilter::ERROR,
            LogLevel::Warn => LevelFilter::WARN,
            LogLevel::Info => LevelFilter::INFO,
            LogLevel::Debug => LevelFilter::DEBUG,
        };
        let libraries = LIBRARIES.map(|name| (name, level.min(LevelFilter::WARN)));
        let filter =
            Targets::new().with_default(level).with_targets(libraries).with_target(NOTICE, LevelFilter::WARN);
        let mut lines = tracing_subscriber::fmt::layer().with_writer(stderr);
        if !stderr().is_terminal() {
            lines.set_ansi(false);
        }
        match self.format {
            LogFormat::Text => {
                let fields = debug_fn(write_field).delimited(" ");
                lines.with_target(false).compact().fmt_fields(fields).and_then(filter).boxed()
            }
            LogFormat::Json => lines.event_format(json_line::JsonLine).and_then(filter).boxed(),
        }
    }

    fn activate(self) -> Result<LogSettings, Error> {
        let output = OUTPUT.get().ok_or_else(|| Error::unsupported("this process has no log output"))?;
        output.reload(self.output()).map_err(|cause| Error::busy(cause.to_string()))?;
        slow_log::set_threshold_ms(self.slow_request_ms);
        Ok(self)
    }
}

/// Replaces the characters that could control a terminal. Any text may quote a name that a user has chosen.
pub(crate) fn without_escapes(text: &str) -> String {
    text.replace(|character: char| character.is_control() && !matches!(character, '\n' | '\t'), " ")
}

/// Writes a field without control characters. It may quote a key or a name, which must not add a line to the log.
fn write_field(out: &mut Writer<'_>, field: &Field, value: &dyn fmt::Debug) -> fmt::Result {
    let text = format!("{value:?}").replace(char::is_control, " ");
    if field.name() == "message" { out.write_str(&text) } else { write!(out, "{field}={text}") }
}

/// Starts the log output with its defaults.
pub(crate) fn install() {
    let (output, handle) = reload::Layer::new(LogSettings::DEFAULT.output());
    tracing_subscriber::registry().with(output).init();
    OUTPUT.get_or_init(|| handle);
}

pub(crate) fn current() -> LogSettings {
    *CURRENT.lock()
}

/// Replaces all settings.
pub(crate) fn configure(settings: LogSettings) -> Result<(), Error> {
    *CURRENT.lock() = settings.activate()?;
    Ok(())
}

/// Changes one setting until the process ends.
pub(crate) fn change(name: &str, value: &str) -> Result<(), Error> {
    let value = value.parse().map_or_else(|_| value.into(), toml::Value::Integer);
    let values = toml::Table::from_iter([(name.to_owned(), value)]);
    let mut section =
        SettingsSection::take(&mut toml::Table::from_iter([(SECTION.to_owned(), values.into())]), SECTION)?;
    let mut current = CURRENT.lock();
    let changed = current.read(&mut section)?;
    section.finish()?;
    *current = changed.activate()?;
    Ok(())
}

/// Writes a sentence that the operator must see at every level.
pub(crate) fn notice(message: &str) {
    match current().format {
        LogFormat::Text => eprintln!("holdfast: {}", without_escapes(message)),
        LogFormat::Json => tracing::warn!(target: NOTICE, "{message}"),
    }
}
