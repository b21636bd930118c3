//! Formats an event of the log output as a JSON object on one line.

use std::fmt;

use serde_json::{Value, json};
use tracing::{
    Event,
    field::{Field, Visit},
};
use tracing_subscriber::{
    Registry,
    fmt::{
        FmtContext, FormatEvent,
        format::{DefaultFields, Writer},
        time::FormatTime,
    },
};

pub(super) struct JsonLine;

impl FormatEvent<Registry, DefaultFields> for JsonLine {
    fn format_event(
        &self,
        _: &FmtContext<'_, Registry, DefaultFields>,
        mut out: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        let (mut time, metadata) = (String::new(), event.metadata());
        tracing_subscriber::fmt::time().format_time(&mut Writer::new(&mut time))?;
        let mut fields =
            Fields(json!({ "time": time, "level": metadata.level().as_str(), "module": metadata.target() }));
        event.record(&mut fields);
        writeln!(out, "{}", fields.0)
    }
}

struct Fields(Value);

impl Visit for Fields {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.0[field.name()] = format!("{value:?}").into();
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.0[field.name()] = value.into();
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.0[field.name()] = value.into();
    }
}
