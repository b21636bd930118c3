//! Tests that an idle state machine does not make the write-ahead log grow. The test writes many rows to a table on
//! real files, while the state machine gets no entries. The log must stay short, and the state machine must keep its
//! state. When the table is dropped, its disk space must be freed soon.

#![allow(clippy::disallowed_methods, reason = "tests may use real files")]

use std::{sync::Arc, time::Duration};

use api::{
    Action, Consistency, Resource, SchemaChange, WriteRequest, completion,
    conformance::{TALLY_GROUP, decode_tally},
};
use bytes::Bytes;
use core_types::{Cell, ColumnId, Mutation, PartitionChange};
use lsm::tree::TreeSettings;
use runtime::{Clock, Disk, Entropy, Env, task::spawn_thread};

use super::{Scratch, power_cut, tally};
use crate::{AdvertisedAddresses, Node, Settings};

const VALUE_BYTES: usize = 10_000;
/// Number of different rows. The test overwrites them again and again.
const ROWS: u64 = 500;
const WRITERS: u64 = 4;

fn bytes_in(disk: &Disk, folder: &str) -> u64 {
    let len = |name: &String| disk.open(&format!("{folder}/{name}")).and_then(|file| file.len()).ok();
    disk.list(folder).unwrap().iter().filter_map(len).sum()
}

fn propose(node: &Node, number: u64) -> Vec<u64> {
    let permit = power_cut::permit(node.store(), Action::Write, Resource::StateMachine(TALLY_GROUP));
    let (done, answer) = completion();
    let entry = Bytes::copy_from_slice(&number.to_le_bytes());
    node.store().state_machines.propose(permit, TALLY_GROUP, entry.into(), done);
    decode_tally(&answer.block().unwrap()).unwrap()
}

fn write(node: &Node, table: core_types::TableId, row: u64, value: Bytes) {
    let cells = vec![(ColumnId(2), Cell::live(1, value))];
    let changes = vec![PartitionChange::Row { clustering: Bytes::new(), cells, elements: Vec::new() }];
    let mutation = Mutation { table, key: Bytes::copy_from_slice(&row.to_le_bytes()), changes };
    let permit = power_cut::permit(node.store(), Action::Write, Resource::Table(table));
    let (done, answer) = completion();
    node.store().tables.write(permit, WriteRequest { mutation, consistency: Consistency::One }, done);
    answer.block().unwrap();
}

/// Writes `total_bytes` to a table, and checks the size of the log's files during the writes.
fn write_next_to_an_idle_state_machine(settings: Settings, total_bytes: u64) {
    let scratch = Scratch::new("cold");
    let disk = Disk::real(&scratch.0).unwrap();
    let env = Env { clock: Clock::real(), entropy: Entropy::real(), disk: disk.clone() };
    let start =
        || Arc::new(Node::start(&env, settings.clone(), tally(), AdvertisedAddresses::new()).unwrap());
    let node = start();
    let table = power_cut::define_by(node.store(), &mut || ());
    assert_eq!(propose(&node, 1), [1]);
    // The log may contain twice the retained bytes, because some data is still being written to SSTs. In addition,
    // there are the active segment, the reserve segment, and one partly needed segment at each end of the retained
    // part.
    let most = 2 * settings.log_retained_bytes + 4 * settings.log.segment_bytes;
    let writes = total_bytes / VALUE_BYTES as u64 / WRITERS;
    let writers: Vec<_> = (0..WRITERS)
        .map(|writer| {
            let (node, disk) = (node.clone(), disk.clone());
            let run = move || {
                let mut longest = 0;
                for nth in 0..writes {
                    let row = (nth * WRITERS + writer) % ROWS;
                    write(&node, table, row, Bytes::from(vec![nth as u8; VALUE_BYTES]));
                    if nth % 64 == 0 {
                        longest = bytes_in(&disk, "log").max(longest);
                    }
                }
                longest
            };
            spawn_thread("writer", run).unwrap()
        })
        .collect();
    let longest = writers.into_iter().map(|writer| writer.join().unwrap()).max().unwrap();
    println!("{total_bytes} bytes were written; the log had at most {longest} bytes of {most} allowed");
    assert!(longest <= most, "the log had {longest} bytes, but may have at most {most}");
    assert!(total_bytes > 2 * most, "more is written than the log may contain");
    node.stop().unwrap();
    drop(node);

    let node = start();
    assert_eq!(propose(&node, 2), [1, 2], "the state machine keeps its state");
    assert!(bytes_in(&disk, "tree") > ROWS * 100);
    let (done, dropped) = completion();
    let permit = power_cut::permit(node.store(), Action::Alter, Resource::Cluster);
    node.store().catalog.change_schema(
        permit,
        SchemaChange::DropTable { keyspace: "s".into(), name: "t".into() },
        &node.store().catalog.schema(),
        done,
    );
    dropped.block().unwrap();
    // The maintenance thread removes the files soon after the table is dropped.
    let left = (0..1_000).map(|_| {
        std::thread::sleep(Duration::from_millis(10));
        bytes_in(&disk, "tree")
    });
    let left: Vec<u64> = left.take_while(|bytes| *bytes > 64 << 10).collect();
    assert!(left.len() < 1_000, "{left:?} bytes are left after the table was dropped");
    node.stop().unwrap();
}

#[test]
#[ignore = "cargo xtask test --long models"]
fn an_idle_state_machine_does_not_make_the_log_grow() {
    let tree = TreeSettings {
        memtable_bytes: 512 << 10,
        all_memtables_bytes: 1 << 20,
        file_bytes: 512 << 10,
        base_level_bytes: 2 << 20,
        ..TreeSettings::default()
    };
    let mut settings = Settings { log_retained_bytes: 4 << 20, tree, ..Settings::default() };
    settings.log.segment_bytes = 1 << 20;
    settings.log.max_record_bytes = 128 << 10;
    settings.log.queue_bytes = 512 << 10;
    write_next_to_an_idle_state_machine(settings, 48 << 20);
}

#[test]
#[ignore = "cargo xtask test --long models"]
fn ten_gigabytes_do_not_make_the_log_grow() {
    write_next_to_an_idle_state_machine(Settings::default(), 10 << 30);
}
