//! Writes the standard output of all commands: text, or one JSON object with `--json`.
//!
//! A command gives its results to [`record`], and its sentences to [`say!`]. With `--json`, both are collected and printed
//! when the command ends. So every command prints valid JSON, also one that fails halfway or has no results.

use std::{
    fmt::Display,
    io::Write,
    sync::atomic::{AtomicBool, Ordering},
};

use runtime::sync::Mutex;
use serde_json::{Map, Value, json};

use crate::exit::{ExitError, system};

/// Maximum number of sentences in an object. `verify` may find a fault in each block.
const MAX_MESSAGES: usize = 10_000;

static IS_JSON: AtomicBool = AtomicBool::new(false);
/// The object that is not printed yet.
static PENDING: Mutex<Option<Map<String, Value>>> = Mutex::new(None);

/// Makes the output JSON.
pub(crate) fn use_json() {
    IS_JSON.store(true, Ordering::Relaxed);
    record(json!({}));
}

pub(crate) fn is_json() -> bool {
    IS_JSON.load(Ordering::Relaxed)
}

/// Adds the fields of an object to the JSON output.
pub(crate) fn record(fields: Value) {
    if is_json()
        && let Value::Object(fields) = fields
    {
        PENDING.lock().get_or_insert_default().extend(fields);
    }
}

/// Prints text that the JSON output does not need, because it has the same results in fields.
pub(crate) fn show(text: impl Display) {
    if !is_json() {
        // The work goes on if the reader has left, as with `| head`.
        let _ = write!(std::io::stdout(), "{}", crate::logging::without_escapes(&text.to_string()));
    }
}

/// Prints a result that must not be lost, such as a secret. In JSON, it is the field `name`.
pub(crate) fn deliver(name: &str, value: &str) -> Result<(), ExitError> {
    record(json!({ name: value }));
    if is_json() { Ok(()) } else { writeln!(std::io::stdout(), "{value}").map_err(system) }
}

/// Prints a line, or adds it to the list `messages` of the JSON output.
macro_rules! say {
    ($($format:tt)*) => { $crate::report::say_text(&(format!($($format)*) + "\n")) };
}
pub(crate) use say;

/// Works like [`say!`] for text that has its line ends.
pub(crate) fn say_text(text: &str) {
    show(text);
    if is_json()
        && !text.is_empty()
        && let Value::Array(messages) =
            PENDING.lock().get_or_insert_default().entry("messages").or_insert(json!([]))
        && messages.len() < MAX_MESSAGES
    {
        messages.push(text.trim().into());
    }
}

/// Prints the JSON output so far as one line. Commands that run until they are stopped call this after each event.
pub(crate) fn flush() -> Result<(), ExitError> {
    let Some(fields) = PENDING.lock().take() else { return Ok(()) };
    writeln!(std::io::stdout(), "{}", Value::Object(fields)).map_err(system)
}

/// Prints the error that ends a command.
pub(crate) fn fail(error: &ExitError) {
    record(json!({ "error": error.message.replace("\nholdfast: ", "\n"), "exit_code": error.exit.code() }));
    if !is_json() || flush().is_err() {
        crate::logging::notice(&error.message);
    }
}
