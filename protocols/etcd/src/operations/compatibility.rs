//! Writes the first part of `docs/etcd/compatibility.md` from the table of operations.
//!
//! The test fails if the file is out of date. `GOLDEN=write` writes the file.
#![allow(clippy::unwrap_used, clippy::disallowed_methods)]

use std::{fmt::Write, path::Path};

use super::OPERATIONS;

const INTRODUCTION: &str = "\
# etcd compatibility

Holdfast speaks the protocol of etcd 3.7. A test generates the first part of this page from the table of operations
(`GOLDEN=write cargo test -p etcd`).
The second part describes [logins](#logins-and-permissions), [members](#several-nodes), [backups](#backups),
[metrics](#metrics) and the [intentional differences](#differences-from-etcd).

## Operations

Clients call the operations with gRPC, or with `POST` and JSON under the path in the second column.

| operation | JSON | remarks |
|---|---|---|
";

fn page() -> String {
    let mut page = INTRODUCTION.to_owned();
    for operation in OPERATIONS {
        let paths: Vec<_> = operation.gateway.iter().map(|path| format!("`{path}`")).collect();
        let paths = if paths.is_empty() { "only gRPC".to_owned() } else { paths.join(", ") };
        writeln!(page, "| {} | {paths} | {} |", operation.name(), operation.note).unwrap();
    }
    page
}

#[test]
fn the_compatibility_page_is_up_to_date() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/etcd/compatibility.md");
    runtime::testing::check_generated_page(path, &page());
}
