//! Groups the modules for formats.

pub(crate) mod calls;
pub(crate) mod entry;
mod entry_parts;
pub(crate) mod queries;
pub(crate) mod records;
pub(crate) mod timestamp_fields;
