//! Tests ZooKeeper's four-letter words with a real server.

use std::io::{Read, Write};

use crate::harness::{Server, ServerOptions, raw_zookeeper::RawZooKeeperConnection};

fn send_word(server: &Server, bytes: &[u8]) -> String {
    let mut stream = RawZooKeeperConnection::silent(server.zookeeper());
    stream.write_all(bytes).unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    answer
}

#[test]
fn four_letter_words_report_disk_usage_sessions_and_connections() {
    let server = ServerOptions::new("words").flags(&["--set", "zookeeper.four_letter_words=[\"*\"]"]).start();
    let connection = RawZooKeeperConnection::open(server.zookeeper());
    let dirs = send_word(&server, b"dirs");
    let sizes: Vec<u64> =
        dirs.lines().map(|line| line.split_once(": ").unwrap().1.parse().unwrap()).collect();
    assert!(dirs.starts_with("datadir_size: ") && dirs.contains("\nlogdir_size: "), "{dirs}");
    assert!(sizes.len() == 2 && sizes[1] > 0, "{dirs}");
    let dump = send_word(&server, b"dump");
    assert!(dump.starts_with("SessionTracker dump:\nSession Sets (1)/(1):\n1 expire at "), "{dump}");
    let own = format!("\tip: /{} sessionId: 0x", connection.stream.local_addr().unwrap());
    assert!(dump.contains(&own) && dump.contains("Sessions with Ephemerals (0):\n"), "{dump}");
    assert_eq!(send_word(&server, b"stmk\0\0\0\0\0\0\0\x02"), "2");
    assert_eq!(send_word(&server, b"gtmk"), "2");
    assert_eq!(send_word(&server, b"hash"), "", "there are too few transactions for a digest");
}
