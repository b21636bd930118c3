//! Runs the commands of docs/backup.md and docs/regions.md.

use std::{
    process::Command,
    time::{Duration, Instant},
};

use crate::{
    cql::replicated_tables::{ask, create_keyspace},
    encryption::settings_with_new_key,
    harness::{
        Program, Server, TestDir, assert_in_time,
        backups::{BackupTarget, check_exit},
        cluster::{LIMIT, settle},
        eventually,
        ports::free_address,
        raw_cql::QUORUM,
        s3::S3Server,
        server::binary,
        source,
        terminal::{Terminal, blocks_of},
    },
    need_python,
};

/// Starts three nodes with a master key, which join with a token.
fn start_cluster(terminal: &Terminal, settings: &str) -> Vec<Server> {
    let start = |at: usize, zone: &str, join: &[&str]| {
        let flags = [&["--config", settings, "--locality", zone], join].concat();
        terminal.options(terminal.machines[at].path(), &flags).start()
    };
    let first = start(0, "zone=a", &[]);
    let mut token = Command::new(binary());
    token.args(["token", "--config", settings, "--data-dir"]).arg(first.data());
    let token = String::from_utf8(token.output().unwrap().stdout).unwrap();
    let join = ["--join", &first.node().to_string(), "--token", token.trim()];
    let nodes = vec![first, start(1, "zone=b", &join), start(2, "zone=c", &join)];
    settle(&nodes);
    nodes
}

fn check_orders(node: &Server, keyspace: &str) {
    let query = format!("SELECT id FROM {keyspace}.orders");
    let rows = eventually("the node answers", LIMIT, || ask(node, QUORUM, &query).ok());
    assert_eq!(rows.texts().unwrap(), ["saved"]);
}

#[test]
#[ignore = "cargo xtask test --long clients"]
fn the_commands_of_the_page_for_an_emergency_work() {
    let blocks = blocks_of("docs/backup.md");
    let [find, keyspace, all_nodes, one_node, finish, set_up, stop, snapshots] = &blocks[..] else {
        panic!("the page has {} blocks of commands, and this test must run all", blocks.len());
    };
    let scratch = TestDir::new("backup-page");
    let path = |name: &str| scratch.path().join(name).display().to_string();
    let settings = settings_with_new_key(scratch.path(), "master").display().to_string();
    let mut replacements = vec![
        ("s3://backups/prod".to_owned(), path("prod")),
        ("holdfast.toml".to_owned(), settings.clone()),
        ("/var/tmp".to_owned(), path("work")),
    ];
    let machines = (1..=3).map(|machine| format!("10.0.0.{machine}:7071"));
    let addresses = machines.chain([9043, 7080, 7081].map(|port| format!("127.0.0.1:{port}")));
    replacements.extend(addresses.map(|address| (address, free_address().to_string())));

    let old = Terminal::new(3, &replacements);
    let mut old_nodes = start_cluster(&old, &settings);
    ask(&old_nodes[0], QUORUM, &create_keyspace("shop")).unwrap();
    ask(&old_nodes[0], QUORUM, "CREATE TABLE shop.orders (id text PRIMARY KEY)").unwrap();
    let insert = "INSERT INTO shop.orders (id) VALUES ('saved')";
    eventually("the row is written", LIMIT, || ask(&old_nodes[0], QUORUM, insert).ok());
    old.run(set_up);
    let target = BackupTarget::directory(&scratch.path().join("prod"));
    let time = target.wait_for_point("", &[1, 2, 3]).time;
    ask(&old_nodes[0], QUORUM, "DROP KEYSPACE shop").unwrap();
    target.make_point(&old_nodes[0], &[]);

    let replacements = [&replacements[..], &[("2026-12-22T07:00Z".to_owned(), time)]].concat();
    let old = Terminal { replacements: replacements.clone(), ..old };
    old.run(find);
    old.run(keyspace);
    check_orders(&old_nodes[1], "shop_old");
    old.run(stop);

    let new = Terminal::new(3, &replacements);
    let new_nodes = new.run(all_nodes);
    new.run(finish);
    check_orders(&new_nodes[2], "shop");
    check_exit(&BackupTarget::directory(&scratch.path().join("prod-2")).verify(), 0, "");
    // The new cluster has another secret.
    old_nodes[2].kill();
    old_nodes[2].set_flag("--join", &new_nodes[0].node().to_string());
    let (code, said) = old_nodes[2].refused();
    assert!(code == 65 && said.contains("another cluster"), "{code}: {said}");
    drop((old_nodes, new_nodes));

    let laptop = Terminal::new(1, &replacements);
    let single = laptop.run(one_node);
    check_orders(&single[0], "shop");
    check_orders(&laptop.run(snapshots)[0], "shop");
}

/// Time from the beginning of a promotion to the first sale in the other region.
const PROMOTION_LIMIT: Duration = Duration::from_secs(30);

/// Runs a promotion, and checks that the shop soon sells again. Returns the number of its orders.
fn promote(terminal: &Terminal, block: &str, followers: &mut [Server]) -> u64 {
    let began = Instant::now();
    terminal.run(block);
    followers.iter_mut().for_each(Server::wait_until_ready);
    Program::run(&followers[0], "shop/shop.py", &["buy", "alice", "cup"]);
    println!("the shop sells again after {:?}", began.elapsed());
    assert_in_time("the shop sells again", began, PROMOTION_LIMIT);
    Program::start(&followers[1], "backup/orders.py", &["check"]).expect("orders", 2 * LIMIT).parse().unwrap()
}

#[test]
#[ignore = "cargo xtask test --long clients"]
fn the_shop_moves_to_the_standby_and_back_by_the_commands_of_the_page() {
    need_python!();
    let Some(minio) = S3Server::minio() else { return };
    let blocks = blocks_of("docs/regions.md");
    let [three_regions, set_up, planned, forced, way_back] = &blocks[..] else {
        panic!("the page has {} blocks of commands, and this test must run all", blocks.len());
    };
    let scratch = TestDir::new("regions-page");
    let settings = settings_with_new_key(scratch.path(), "master").display().to_string();
    let mut replacements = vec![("holdfast.toml".to_owned(), settings)];
    let addresses =
        ["0.1", "0.2", "0.3", "1.1", "1.2", "1.3", "2.1", "3.1"].map(|host| format!("10.0.{host}:7071"));
    replacements.extend(addresses.map(|address| (address, free_address().to_string())));
    replacements.extend(["west", "east"].map(|bucket| (format!("s3://{bucket}/prod"), minio.url(bucket))));
    let terminal = Terminal { environment: minio.environment().to_vec(), ..Terminal::new(6, &replacements) };

    let first = terminal.run(three_regions);
    Program::run(&first[0], "shop/shop.py", &["setup"]);
    ask(&first[0], QUORUM, &source("docs/regions.md", "```sql\n", "```")).unwrap();
    let mut second = terminal.begin(set_up);
    let orders = Program::run(&first[1], "backup/orders.py", &["sell", "3"]).len() as u64;
    assert_eq!(promote(&terminal, planned, &mut second), orders + 1);

    drop(first);
    let mut third = terminal.begin(way_back);
    let mut seller = Program::start(&second[2], "backup/orders.py", &["sell", "90"]);
    let time = seller.expect("sold", LIMIT);
    BackupTarget::bucket(&minio, "east").wait_for_point(&time, &[1, 2, 3]);
    drop((second, seller));
    // The roles of the regions have changed.
    let forced = forced.replace("west", "east").replace("machine 4", "machine 1");
    assert!(promote(&terminal, &forced, &mut third) > orders + 2);
}
