//! Tests of the audit log: lines, repeated events, limits of its size, and disks that fail.

#![allow(clippy::unwrap_used)]

use std::collections::BTreeMap;

use api::AccessChange;
use serde_json::Value;

use super::{
    repetitions::{LINES_OF_SOURCE_MAX, WINDOW},
    writer::{FILES, file_name},
    *,
};

const NOW_US: u64 = 1_738_367_999_123_456;

fn event(who: &str, what: &str, outcome: Outcome) -> AuditEvent {
    let login =
        Login { role: RoleId(1), name: who.to_owned(), protocol: "cql", address: [10, 0, 0, 5].into() };
    AuditEvent::new(&Principal::User(Arc::new(login)), what, outcome)
}

/// Returns the lines of all files, oldest first.
fn lines(disk: &Disk) -> Vec<Value> {
    let files = (0..FILES).rev().filter_map(|number| disk.read(&file_name(number), 1 << 20).ok());
    let text: String = files.map(|bytes| String::from_utf8(bytes).unwrap()).collect();
    text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

fn writer(disk: &Disk, clock: &Clock, max_bytes: u64) -> AuditWriter {
    AuditWriter::new(disk.clone(), clock.clone(), max_bytes)
}

/// Passes an event through both steps of the log.
fn offer(writer: &mut AuditWriter, clock: &Clock, event: AuditEvent) {
    if writer.repetitions.lock().admit(&event, clock.time_since_boot()) {
        writer.record(NOW_US, event);
    }
}

#[test]
fn a_line_says_who_has_done_what() {
    let disk = Disk::in_memory();
    let mut writer = writer(&disk, &Clock::simulated(NOW_US), 1 << 20);
    writer.record(NOW_US, event("ann", "CREATE KEYSPACE k", Outcome::Allowed));
    let text = String::from_utf8(disk.read(&file_name(0), 1000).unwrap()).unwrap();
    assert_eq!(
        text,
        "{\"time\":\"2025-01-31T23:59:59.123Z\",\"who\":\"ann\",\"address\":\"10.0.0.5\",\"protocol\":\"cql\",\
         \"what\":\"CREATE KEYSPACE k\",\"outcome\":\"allowed\"}\n"
    );
}

#[test]
fn repeated_events_are_counted_and_changes_are_not() {
    let (disk, clock) = (Disk::in_memory(), Clock::simulated(NOW_US));
    let mut writer = writer(&disk, &clock, 1 << 20);
    for _ in 0..5 {
        offer(&mut writer, &clock, event("ann", LOGIN, Outcome::Allowed));
        offer(&mut writer, &clock, event("bob", LOGIN, Outcome::Refused));
        offer(&mut writer, &clock, event("ann", "DROP TABLE k.t", Outcome::Allowed));
    }
    assert_eq!(lines(&disk).len(), 7);
    clock.advance(WINDOW);
    offer(&mut writer, &clock, event("ann", "DROP TABLE k.t", Outcome::Allowed));
    offer(&mut writer, &clock, event("ann", LOGIN, Outcome::Allowed));
    let lines = lines(&disk);
    assert_eq!(lines.len(), 11);
    assert!(lines[8]["times"] == 4 && lines[9]["times"] == 4 && lines[10]["times"].is_null(), "{lines:?}");
}

#[test]
fn an_attacker_can_neither_fill_the_log_nor_push_out_other_events() {
    let (disk, clock) = (Disk::in_memory(), Clock::simulated(NOW_US));
    let mut writer = writer(&disk, &clock, 1 << 20);
    offer(&mut writer, &clock, event("ann", "DROP TABLE k.t", Outcome::Allowed));
    for number in 0..10_000 {
        let unknown = event(&format!("{number}{}", "x".repeat(10_000)), LOGIN, Outcome::Refused);
        offer(&mut writer, &clock, AuditEvent { role: None, ..unknown });
        offer(&mut writer, &clock, event("ann", &format!("SELECT on keys:{number}"), Outcome::Refused));
    }
    offer(&mut writer, &clock, event("ann", LOGIN, Outcome::Refused));
    let of_bob = event("bob", "SELECT on keys:0", Outcome::Refused);
    offer(&mut writer, &clock, AuditEvent { role: Some(RoleId(2)), ..of_bob });
    writer.summarize();

    let lines = lines(&disk);
    assert!(lines[1]["who"].as_str().unwrap().len() <= WHO_MAX);
    let last = lines[1 + 2 * LINES_OF_SOURCE_MAX..].iter();
    let last = Vec::from_iter(last.map(|line| (line["who"].as_str(), line["times"].as_u64())));
    let others = Some(10_000 - LINES_OF_SOURCE_MAX as u64);
    assert_eq!(last, [(Some("ann"), None), (Some("bob"), None), (None, others), (Some("ann"), others)]);
}

#[test]
fn old_files_are_removed() {
    let disk = Disk::in_memory();
    let mut writer = writer(&disk, &Clock::simulated(NOW_US), 64 << 10);
    for number in 0..2000 {
        writer.record(NOW_US, event("ann", &format!("DROP TABLE k.t{number}"), Outcome::Allowed));
    }
    let size = |number| disk.open(&file_name(number)).unwrap().len().unwrap();
    assert!((0..FILES).map(size).sum::<u64>() <= 64 << 10);
    let lines = lines(&disk);
    assert!(lines.len() > 300 && lines[0]["what"] != "DROP TABLE k.t0");
    assert_eq!(lines.last().unwrap()["what"], "DROP TABLE k.t1999");
}

#[test]
fn events_that_a_full_disk_has_lost_are_counted() {
    let disk = Disk::in_memory_with_capacity(64 << 10);
    let mut writer = writer(&disk, &Clock::simulated(NOW_US), 1 << 30);
    disk.create("data", 64 << 10).unwrap().write_at(&[1; 64 << 10], 0).unwrap();
    for _ in 0..3 {
        writer.record(NOW_US, event("ann", "DROP TABLE k.t", Outcome::Allowed));
    }
    disk.remove("data").unwrap();
    writer.add_lost(2);
    writer.record(NOW_US, event("ann", "DROP TABLE k.t", Outcome::Allowed));
    let lines = lines(&disk);
    assert_eq!(lines.len(), 2, "{lines:?}");
    assert!(lines[0]["outcome"] == "lost" && lines[0]["times"] == 5, "{lines:?}");
}

#[test]
fn an_incomplete_line_is_ended_after_a_restart() {
    let (disk, clock) = (Disk::in_memory(), Clock::simulated(NOW_US));
    disk.make_folder("audit").unwrap();
    disk.create(&file_name(0), 0).unwrap().write_at(b"{\"time\":", 0).unwrap();
    writer(&disk, &clock, 1 << 20).record(NOW_US, event("ann", "DROP TABLE k.t", Outcome::Allowed));
    let text = String::from_utf8(disk.read(&file_name(0), 1000).unwrap()).unwrap();
    assert!(text.starts_with("{\"time\":\n{\"time\":\"2025"), "{text}");
}

#[test]
fn the_thread_writes_all_events_before_it_ends_and_no_verifiers() {
    let disk = Disk::in_memory();
    let log = AuditLog::start(disk.clone(), Clock::real(), 1 << 20).unwrap();
    let verifiers = BTreeMap::from([("argon2id".to_owned(), "secret".to_owned())]);
    let name = "ann".to_owned();
    let alter = AccessChange::AlterRole { name, is_superuser: Some(true), can_login: None, verifiers };
    log.on_change(&Principal::Node, &SchemaChange::ChangeAccess(alter));
    log.on_refused(&Principal::Anonymous, Permission::Read, &ResourceName::Table("k".into(), "t".into()));
    log.record_command(&Principal::Node, [127, 0, 0, 1].into(), "POST /drain");
    log.stop();
    let lines = lines(&disk);
    let what: Vec<&str> = lines.iter().map(|line| line["what"].as_str().unwrap()).collect();
    assert_eq!(
        what,
        ["ALTER ROLE ann WITH SUPERUSER = true AND new argon2id", "SELECT on table:k.t", "POST /drain"]
    );
    assert!(lines[0]["who"] == "node" && lines[1]["who"].is_null() && lines[2]["address"] == "127.0.0.1");
    // Later events have no effect.
    log.on_refused(&Principal::Anonymous, Permission::Read, &ResourceName::Cluster);
    log.stop();
}
