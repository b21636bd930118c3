//! Runs the commands of docs/backup.md. Only their paths, URLs, addresses and times are replaced.

use std::{fs, path::Path, process::Command};

use crate::{
    cql::replicated_tables::{ask, create_keyspace},
    encryption::settings_with_new_key,
    harness::{
        Server, ServerOptions, TestDir,
        backups::{BackupTarget, check_exit},
        cluster::{LIMIT, settle},
        eventually,
        ports::free_address,
        raw_cql::QUORUM,
        root,
        server::binary,
    },
};

/// The default of `--data-dir`.
const DATA: &str = "holdfast-data";

/// Runs blocks of the page on some machines. Each machine is a folder.
struct Terminal<'a> {
    machines: Vec<TestDir>,
    /// Texts of the page, each with its replacement.
    replacements: &'a [(String, String)],
}

impl<'a> Terminal<'a> {
    fn new(machines: usize, replacements: &'a [(String, String)]) -> Terminal<'a> {
        Terminal { machines: (0..machines).map(|_| TestDir::new("backup-page")).collect(), replacements }
    }

    /// Runs each line of a block, on the first machine unless a comment names another. Returns the nodes that the block
    /// has started, when they are ready.
    fn run(&self, block: &str) -> Vec<Server> {
        let block =
            self.replacements.iter().fold(block.to_owned(), |block, (from, to)| block.replace(from, to));
        let (mut machine, mut nodes) = (self.machines[0].path(), Vec::new());
        for line in block.replace("\\\n", "").lines() {
            if let Some(number) = line.strip_prefix("# on machine ") {
                machine = self.machines[number.parse::<usize>().unwrap() - 1].path();
                continue;
            }
            match &line.split('#').next().unwrap().split_whitespace().collect::<Vec<_>>()[..] {
                ["holdfast", "start", flags @ ..] => nodes.push(options(machine, flags).begin()),
                ["holdfast", "snapshot", "fork", name, flags @ ..] => {
                    nodes.push(options(machine, flags).fork(name, &machine.join(DATA)).start());
                }
                ["holdfast", arguments @ ..] => {
                    let output =
                        Command::new(binary()).args(arguments).current_dir(machine).output().unwrap();
                    assert!(output.status.success(), "{line}: {output:?}");
                }
                _ => panic!("the test cannot run `{line}`"),
            }
        }
        nodes.iter_mut().for_each(Server::wait_until_ready);
        nodes
    }
}

/// Returns the options of a node with these flags. The other listeners get free ports.
fn options(machine: &Path, flags: &[&str]) -> ServerOptions {
    let options = ServerOptions::new("backup-page-node").over(&machine.join(DATA));
    flags.chunks(2).fold(options, |options, flag| match (flag[0], flag[1].split_once('=')) {
        ("--data-dir", _) => options.over(&machine.join(flag[1])),
        ("--listen", Some((listener, address))) => options.listen(listener, address),
        _ => options.flags(flag),
    })
}

/// Starts three nodes with a master key, which join with a token.
fn start_cluster(terminal: &Terminal, settings: &str) -> Vec<Server> {
    let start = |at: usize, zone: &str, join: &[&str]| {
        let flags = [&["--config", settings, "--locality", zone], join].concat();
        options(terminal.machines[at].path(), &flags).start()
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
    let page = fs::read_to_string(root().join("docs/backup.md")).unwrap();
    let blocks: Vec<_> =
        page.split("```sh\n").skip(1).map(|rest| rest.split("```").next().unwrap()).collect();
    let [find, keyspace, all_nodes, one_node, finish, set_up, stop, snapshots] = blocks[..] else {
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
    let old = Terminal { machines: old.machines, replacements: &replacements };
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
