//! Writes the first part of `docs/zookeeper/compatibility.md`: each operation, and the transcript that uses it.
//!
//! The test fails if an operation has no row, if a named test or transcript does not exist, or if the file is out of
//! date. `GOLDEN=write` writes the file.
#![allow(clippy::unwrap_used, clippy::disallowed_methods)]

use std::{fmt::Write, fs, path::Path};

use crate::{ops::OPERATIONS, wire::request::opcode};

/// An operation, and a transcript in which a client requests it with `command`.
struct Row {
    name: &'static str,
    remark: &'static str,
    transcript: &'static str,
    command: &'static str,
}

const fn row(
    name: &'static str,
    remark: &'static str,
    transcript: &'static str,
    command: &'static str,
) -> Row {
    Row { name, remark, transcript, command }
}

/// The operations in [`OPERATIONS`], by name.
const ROWS: [Row; 25] = [
    row("addWatch", "persistent and persistent recursive watches", "lasting.peer", "addwatch"),
    row("checkWatches", "all types of watches", "lasting.peer", "checkwatches"),
    row("closeSession", "one zxid for the session and its ephemeral znodes", "sessions.story", "close"),
    row("create", "persistent or ephemeral, sequential or not", "sequence.story", "create"),
    row("create2", "like create; also returns the Stat", "stat.story", "create2"),
    row(
        "createContainer",
        "deleted after it has become empty, within `zookeeper.expiry_check_ms`",
        "lifetimes.peer",
        "create /c mode=container",
    ),
    row(
        "createTTL",
        "like ZooKeeper with extended types; the time to live begins with the last change of the data",
        "lifetimes.peer",
        "create /t ttl=1500",
    ),
    row("delete", "checks the version", "errors.story", "delete"),
    row("exists", "linearizable; one-shot watches, also on missing znodes", "watches.story", "exists"),
    row("getACL", "returns password hashes only to clients that may set the list", "acl.peer", "getacl"),
    row(
        "getAllChildrenNumber",
        "counts the znodes on request, while other clients are served",
        "lifetimes.peer",
        "count",
    ),
    row("getChildren", "linearizable; one-shot watches", "watches.story", "children"),
    row("getChildren2", "like getChildren; also returns the Stat", "stat.story", "children2"),
    row("getData", "linearizable; one-shot watches", "watches.story", "get"),
    row("getEphemerals", "the ephemeral znodes of the client's session", "lifetimes.peer", "ephemerals"),
    row("multi", "create in its four forms, delete, setData and check; all or none", "multi.story", "multi"),
    row(
        "multiRead",
        "getData and getChildren, each with its own error; cut off at 8 MiB",
        "lifetimes.peer",
        "multiread",
    ),
    row(
        "reconfig",
        "rejected with `ReconfigDisabled`, as on a server where it is disabled",
        "errors.story",
        "reconfig",
    ),
    row("removeWatches", "all types of watches", "lasting.peer", "removewatches"),
    row(
        "setACL",
        "schemes `world`, `auth`, `digest`, `ip`, `x509`, `sasl`; enforced for every operation and watch event",
        "acl.peer",
        "setacl",
    ),
    row("setData", "checks the version", "stat.story", "set"),
    row("setWatches", "missed events are sent before the response", "lasting.peer", "setwatches"),
    row("setWatches2", "like setWatches; also sets persistent watches", "lasting.peer", "setwatches2"),
    row("sync", "returns its path; reads are linearizable without it", "acl.peer", "sync"),
    row("whoAmI", "returns schemes and users, but no password hashes", "acl.peer", "whoami"),
];

/// Requests that are not in [`OPERATIONS`], with their opcodes.
const OTHERS: [(&str, i32, Row); 3] = [
    (
        "ping",
        opcode::PING,
        row("ping", "answered in the order of the requests, as in ZooKeeper", "order.story", "ping"),
    ),
    (
        "auth",
        opcode::AUTH,
        row(
            "auth",
            "`digest`, `ip`, `x509`; the user in `zookeeper.super_digest` may do everything",
            "acl.peer",
            "auth digest",
        ),
    ),
    (
        "sasl",
        opcode::SASL,
        row("sasl", "DIGEST-MD5 with the names and passwords of roles", "refusals.story", "sasl"),
    ),
];

/// A feature that is not a single operation, with the tests that cover it.
struct FeatureRow {
    name: &'static str,
    remark: &'static str,
    /// File and name of each test. For a transcript, the name is empty.
    tests: &'static [(&'static str, &'static str)],
}

const TRANSCRIPTS: &str = "protocols/zookeeper/tests/golden";
const UNIT_TESTS: &str = "protocols/zookeeper/src";
const INTEGRATION_TESTS: &str = "tests/integration/tests/it";

const FEATURES: [FeatureRow; 17] = [
    FeatureRow {
        name: "connecting",
        remark: "with and without the `readOnly` byte; session timeouts of 2 to 20 ticks",
        tests: &[
            ("wire/request.rs", "the_read_only_byte_of_a_connect_request_is_optional"),
            ("settings.rs", "timeouts_stay_between_2_and_20_ticks"),
        ],
    },
    FeatureRow {
        name: "sessions",
        remark: "can be resumed with id and password; expire by the server's clock; survive a restart",
        tests: &[
            ("zookeeper/rust.rs", "a_session_continues_only_with_its_id_and_password"),
            ("zookeeper/kazoo.rs", "a_silent_session_expires_and_its_ephemerals_with_it"),
            ("zookeeper/kazoo.rs", "sessions_ephemerals_and_data_outlive_the_server"),
        ],
    },
    FeatureRow {
        name: "keepalives",
        remark: "are not written to the log",
        tests: &[("testing/many_clients.rs", "keepalives_never_reach_the_log")],
    },
    FeatureRow {
        name: "order",
        remark: "responses in the order of requests; an event before any response that shows the change",
        tests: &[
            ("order.story", ""),
            ("zookeeper/rust.rs", "the_event_of_a_change_comes_before_an_answer_that_shows_it"),
        ],
    },
    FeatureRow {
        name: "linearizability",
        remark: "of everything that concurrent sessions see, also across crashes (`kill -9`) and restarts",
        tests: &[(
            "zookeeper/linearizability.rs",
            "the_order_of_zxids_explains_all_answers_in_spite_of_crashes",
        )],
    },
    FeatureRow {
        name: "quotas",
        remark: "for numbers of znodes and bytes; hard limits apply if `zookeeper.enforce_quota` is set",
        tests: &[("quotas.peer", ""), ("quotas-enforced.peer", "")],
    },
    FeatureRow {
        name: "four-letter words",
        remark: "all words of ZooKeeper 3.9, behind a whitelist; `hash` returns no digests",
        tests: &[
            ("words.story", ""),
            ("testing/sockets.rs", "the_connection_is_closed_after_a_four_letter_word"),
            (
                "zookeeper/four_letter_words.rs",
                "four_letter_words_report_disk_usage_sessions_and_connections",
            ),
        ],
    },
    FeatureRow {
        name: "`jute.maxbuffer`",
        remark: "`zookeeper.max_request_bytes` for requests, `zookeeper.max_response_bytes` for responses",
        tests: &[
            ("testing/malformed_input.rs", "a_frame_length_above_the_limit_closes_the_connection"),
            ("testing/many_clients.rs", "a_response_above_the_limit_is_an_error_and_sets_no_watch"),
        ],
    },
    FeatureRow {
        name: "TLS",
        remark: "optional, on the same port; client certificates are ids of the scheme `x509`",
        tests: &[("tls.rs", "kazoo_is_authenticated_by_its_certificate")],
    },
    FeatureRow {
        name: "logins",
        remark: "with SASL, `digest` or a certificate, if the cluster demands logins; permissions on subtrees",
        tests: &[
            ("testing/roles.rs", "every_operation_needs_a_login"),
            ("testing/roles.rs", "a_permission_opens_only_its_own_subtree"),
            ("testing/roles.rs", "roles_log_in_with_a_password"),
        ],
    },
    FeatureRow {
        name: "many clients",
        remark: "10,000 watches on one znode; thousands of idle sessions; watchers that do not read",
        tests: &[
            ("testing/many_clients.rs", "ten_thousand_watchers_of_a_znode_receive_all_events_in_order"),
            ("zookeeper/many_clients.rs", "thousands_of_idle_sessions_need_little_memory_and_all_get_events"),
            ("zookeeper/many_clients.rs", "only_the_watcher_that_does_not_read_is_disconnected"),
        ],
    },
    FeatureRow {
        name: "large multis",
        remark: "10,000 operations in one transaction",
        tests: &[(
            "zookeeper/many_clients.rs",
            "a_multi_of_ten_thousand_operations_is_atomic_and_survives_a_crash",
        )],
    },
    FeatureRow {
        name: "malformed input",
        remark: "does not affect other clients; `fuzz/README.md` describes the fuzz tests",
        tests: &[
            ("fuzzing.rs", "a_malformed_stream_does_not_affect_other_clients"),
            ("fuzzing.rs", "every_request_gets_exactly_one_response"),
            ("testing/malformed_input.rs", "requests_may_arrive_in_pieces_of_any_size"),
        ],
    },
    FeatureRow {
        name: "kazoo 2.11",
        remark: "passes its own tests, except those in `tests/integration/python/suites/not_passing/kazoo.tsv`",
        tests: &[("zookeeper/kazoo_test_suite.rs", "kazoos_own_tests_pass_except_the_listed_ones")],
    },
    FeatureRow {
        name: "`zookeeper-client` 0.11 (Rust)",
        remark: "every operation, and locks",
        tests: &[
            ("zookeeper/rust.rs", "znodes_are_created_read_changed_and_deleted"),
            ("zookeeper/rust_wide.rs", "persistent_watches_see_every_change"),
            ("zookeeper/rust_rest.rs", "locks_of_every_kind_are_handed_over_and_protect_writes"),
        ],
    },
    FeatureRow {
        name: "`zkCli` 3.9.5",
        remark: "prints the same as with ZooKeeper; the test needs Java",
        tests: &[("zookeeper/zkcli.rs", "zookeepers_shell_prints_the_same_as_with_zookeeper")],
    },
    FeatureRow {
        name: "Apache Curator 5.9",
        remark: "latch, locks, semaphore, counter, barrier, cache, persistent nodes; tests need Java",
        tests: &[("zookeeper/curator.rs", "curators_recipes_work")],
    },
];

/// Returns the path of the file with a test or transcript, and checks that it exists. Files of this crate are named by
/// their path in `src`, integration tests by their path in `tests/it`.
fn path_of(root: &Path, file: &str, test: &str) -> String {
    let is_unit_test =
        root.join(UNIT_TESTS).join(file).exists() && !root.join(INTEGRATION_TESTS).join(file).exists();
    let folder = if test.is_empty() {
        TRANSCRIPTS
    } else if is_unit_test {
        UNIT_TESTS
    } else {
        INTEGRATION_TESTS
    };
    let path = root.join(folder).join(file);
    let text = fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    let exists = test.is_empty() || text.contains(&format!("fn {test}("));
    assert!(exists, "{} has no test {test}", path.display());
    format!("{folder}/{file}")
}

fn page(root: &Path) -> String {
    let mut rows: Vec<(i32, &Row)> = OTHERS.iter().map(|(_, code, row)| (*code, row)).collect();
    for operation in &OPERATIONS {
        let row = ROWS.iter().find(|row| row.name == operation.name);
        rows.push((operation.code, row.unwrap_or_else(|| panic!("{} has no row", operation.name))));
    }
    assert_eq!(rows.len(), ROWS.len() + OTHERS.len(), "a row has the name of no operation");
    rows.sort_by_key(|(code, _)| *code);
    let mut page = String::from(
        "# ZooKeeper compatibility\n\n\
         A test generates the first part of this page from the table of operations\n\
         (`GOLDEN=write cargo test -p zookeeper`). The transcripts are in\n\
         `protocols/zookeeper/tests/golden`. They contain requests and the responses to them. The responses\n\
         in files with the extension `.peer` were recorded with ZooKeeper 3.9.5.\n\
         The second part describes [logins](#logins-and-permissions), [what is rejected](#what-is-rejected) and the\n\
         [intentional differences](#differences-from-zookeeper).\n\n\
         ## Operations\n\n\
         | opcode | operation | remarks | transcript |\n|---|---|---|---|\n",
    );
    for (code, row) in rows {
        let Row { name, remark, transcript, .. } = row;
        writeln!(page, "| {code} | {name} | {remark} | `{transcript}` |").unwrap();
    }
    page.push_str("\n## Other features\n\n| feature | remarks | tests |\n|---|---|---|\n");
    for FeatureRow { name, remark, tests } in &FEATURES {
        let tests = tests.iter().map(|(file, test)| match (path_of(root, file, test), test.is_empty()) {
            (path, true) => format!("`{path}`"),
            (path, false) => format!("`{test}` in `{path}`"),
        });
        writeln!(page, "| {name} | {remark} | {} |", tests.collect::<Vec<_>>().join(", ")).unwrap();
    }
    page
}

#[test]
fn the_compatibility_page_is_complete_and_up_to_date() {
    let crate_root = Path::new(env!("CARGO_MANIFEST_DIR"));
    for row in ROWS.iter().chain(OTHERS.iter().map(|(_, _, row)| row)) {
        let transcript = fs::read_to_string(crate_root.join("tests/golden").join(row.transcript)).unwrap();
        let is_request = |line: &str| {
            line.split_once("> ").is_some_and(|(_, command)| {
                command == row.command || command.starts_with(&format!("{} ", row.command))
            })
        };
        assert!(transcript.lines().any(is_request), "{} has no {}", row.transcript, row.name);
    }
    let root = crate_root.join("../..");
    let path = root.join("docs/zookeeper/compatibility.md");
    runtime::testing::check_generated_page(path, &page(&root));
}
