//! Tests results that exceed the query memory, and their temporary files.

use std::{fs, path::PathBuf};

use crate::{
    encryption::settings_with_new_key,
    harness::{Program, Server, ServerOptions, cluster::LIMIT, eventually, http},
    need_python,
};

const FOLDER: &str = "sql-temporary";

/// Returns paths by which the open temporary files of a server can be read, although they have no names.
fn open_files(server: &Server) -> Vec<PathBuf> {
    let handles =
        fs::read_dir(format!("/proc/{}/fd", server.pid())).unwrap().map(|entry| entry.unwrap().path());
    let is_temporary =
        |handle: &PathBuf| fs::read_link(handle).is_ok_and(|file| file.to_string_lossy().contains(FOLDER));
    handles.filter(is_temporary).collect()
}

#[test]
#[ignore = "cargo xtask test --long clients"]
fn large_results_stream_and_their_files_are_encrypted_and_gone_after_a_kill() {
    need_python!();
    let options = ServerOptions::new("postgresql-streams");
    let settings = settings_with_new_key(options.scratch(), "first");
    let flags = ["--config", settings.to_str().unwrap(), "--set", "postgresql.query_memory_bytes=16777216"];
    let mut server = options.flags(&flags).start();
    let mut program = Program::start(&server, "postgresql/streams.py", &[]);
    program.expect("done", 2 * LIMIT);
    let temporary_bytes = || http::metric(server.http(), "holdfast_sql_temporary_bytes");
    eventually("all temporary files are closed", LIMIT, || {
        (temporary_bytes() == 0.0 && open_files(&server).is_empty()).then_some(())
    });
    let spilled_bytes = http::metric(server.http(), "holdfast_sql_spilled_bytes_total");
    assert!(spilled_bytes > 2e7, "{spilled_bytes}");

    program.tell("spill");
    program.expect("spilled", LIMIT);
    let [file] = &open_files(&server)[..] else { panic!("the cursor must have one file") };
    let content = fs::read(file).unwrap();
    assert!(content.len() > 20_000_000 && temporary_bytes() > 2e7);
    assert!(
        content.starts_with(b"HOLDCRYP")
            && !content[..1 << 20].windows(12).any(|part| part == b"confidential")
    );

    server.kill();
    assert_eq!(fs::read_dir(server.data().join(FOLDER)).unwrap().count(), 0);
    server.restart();
    assert!(!server.data().join(FOLDER).exists());
    program.tell("end");
    program.finish();
}

#[test]
#[ignore = "cargo xtask test --long clients"]
fn a_large_sort_leaves_few_unwritten_pages_that_could_delay_syncs() {
    need_python!();
    let flags = ["--set", "postgresql.query_memory_bytes=16777216"];
    let server = ServerOptions::new("postgresql-large-sort").flags(&flags).start();
    Program::start(&server, "postgresql/large_sort.py", &[]).finish();
    eventually("the temporary files are closed", LIMIT, || open_files(&server).is_empty().then_some(()));
    assert!(http::metric(server.http(), "holdfast_sql_spilled_bytes_total") > 4e8);

    // The system counts the pages that were still unwritten when their file was deleted.
    let counters = fs::read_to_string(format!("/proc/{}/io", server.pid())).unwrap();
    let unwritten = counters.lines().find_map(|line| line.strip_prefix("cancelled_write_bytes: ")).unwrap();
    assert!(unwritten.parse::<u64>().unwrap() < 200 << 20, "{counters}");
}
