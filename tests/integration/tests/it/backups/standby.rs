//! Tests followers and promotions as processes: what they refuse, what a fence stops, and a node that is down.

use std::{fs, net::TcpStream, process::Stdio};

use crate::{
    cql::replicated_tables,
    encryption::{self, files_with_marker, settings_of, settings_with_new_key},
    harness::{
        Process, Server, ServerOptions, TestDir,
        backups::{BackupTarget, check_exit, names_in},
        chain::{ChainWriter, check_chain},
        cluster::{LIMIT, await_health, await_status, launch, tool},
        eventually, http,
        ports::free_address,
        signal,
        users::operate,
    },
    need_python,
};

#[track_caller]
fn check_refusal(options: &ServerOptions, code: i32, expected: &str) {
    let (found, said) = options.refused();
    assert!(found == code && said.contains(expected), "{found}: {said}");
}

/// Checks that only the status of a node can be read.
fn check_fenced(node: &Server) {
    assert_eq!(http::get(node.http(), "/ready").unwrap().0, 503);
    assert!(!tool(&["backup", "stop"], node.http()).0);
    assert_eq!(http::metric(node.http(), "holdfast_standby_fenced"), 1.0);
    for (name, address) in
        node.listeners().iter().filter(|(name, _)| !["http", "node"].contains(&name.as_str()))
    {
        assert!(TcpStream::connect(address).is_err(), "{name} is open");
    }
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_fence_outlasts_restarts_and_a_promotion_keeps_all_writes() {
    let mut node = encryption::start_encrypted("standby-primary");
    let (folder, settings) = (node.scratch().join("target"), settings_of(&node));
    let (target, config) = (BackupTarget::directory(&folder), ["--config", &settings]);
    let follower =
        |id, config: &[&str]| target.follower(encryption::options("standby-follower"), id).flags(config);
    encryption::write(&node, 0..5);
    target.make_point(&node, &[]);
    check_refusal(&follower(1, &config), 65, "the backups have no standby");
    target.make_point(&node, &["--standby", "--every", "1s"]);
    await_status(&node, "node 1 has no follower");
    check_exit(&target.promote(&config), 65, "node 1 has no follower");

    let other_key = settings_with_new_key(node.scratch(), "other");
    for (options, code, expected) in [
        (follower(1, &[]), 78, "there is no master key"),
        (follower(1, &["--config", other_key.to_str().unwrap()]), 78, "another master key"),
        (follower(2, &config), 65, "had no node 2"),
        (follower(1, &config).listen("node", "127.0.0.1:0"), 78, "a fixed and free address"),
        (follower(1, &config).over(node.data()), 65, "use an empty directory"),
    ] {
        check_refusal(&options, code, expected);
        assert_eq!(names_in(&options.scratch().join("data")), [""; 0]);
    }
    let mut standby = follower(1, &config).begin();
    await_health(&node);
    assert!(operate(&node, &["status"]).contains("standby: 1 follower, at most"));
    assert!(http::metric(node.http(), "holdfast_standby_lag_seconds") > 0.0);
    assert!(standby.stop("TERM").success());
    check_refusal(
        &encryption::options("standby-start").flags(&config).over(standby.data()),
        65,
        "belongs to a follower",
    );
    standby.begin_restart();

    // The primary does not answer. The refused promotion does not stop it later.
    signal(node.pid(), "STOP");
    let refused =
        target.command(&["standby", "promote"]).args(config).args(["--wait", "0"]).output().unwrap();
    assert!(!check_exit(&refused, 69, "--force takes the restore point").contains("may be fenced"));
    let mut interrupted = target.command(&["standby", "promote"]);
    interrupted.args(config).stdout(Stdio::null());
    let interrupted = Process::start(interrupted);
    eventually("the fence is stored", LIMIT, || folder.join("standby/2.fence").exists().then_some(()));
    drop(interrupted);
    signal(node.pid(), "CONT");
    await_status(&node, "the standby is being promoted");
    check_fenced(&node);

    node.kill();
    let hidden = node.scratch().join("hidden");
    fs::rename(&folder, &hidden).unwrap();
    node.begin_restart();
    await_status(&node, "the standby is being promoted");
    check_fenced(&node);
    fs::rename(&hidden, &folder).unwrap();
    check_exit(
        &target.command(&["standby", "cancel"]).args(config).output().unwrap(),
        0,
        "cancelled the promotion",
    );
    node.wait_until_ready();
    encryption::write(&node, 5..10);

    // The operator has provided the key's file only for the starts.
    let (key, copy) = (node.scratch().join("first.key"), node.scratch().join("copy.key"));
    let copied_key = ["--set", &format!("encryption.key_file={}", copy.display())];
    fs::rename(&key, &copy).unwrap();
    let promotions = std::thread::scope(|scope| {
        [(); 2].map(|()| scope.spawn(|| target.promote(&copied_key))).map(|command| command.join().unwrap())
    });
    let said = promotions.map(|output| check_exit(&output, 0, "has all acknowledged writes"));
    let point = |said: &String| said.lines().find(|line| line.starts_with("promoted")).unwrap().to_owned();
    assert_eq!(point(&said[0]), point(&said[1]));
    await_status(&node, "the standby was promoted");
    check_fenced(&node);
    standby.wait_until_ready();
    fs::rename(&copy, &key).unwrap();
    check_exit(
        &target.command(&["standby", "cancel"]).args(config).output().unwrap(),
        65,
        "cannot be undone",
    );
    encryption::write(&standby, 10..12);
    // A node that cannot store the fence exits, and so serves no clients either.
    node.kill();
    fs::remove_dir_all(node.data().join("standby")).unwrap();
    fs::create_dir_all(node.data().join("standby/RESERVE")).unwrap();
    let (code, said) = node.refused();
    assert!(code == 65 && said.contains("cannot store that a promotion"), "{code}: {said}");
    // The same command restarts the node, also without the target.
    fs::rename(&folder, &hidden).unwrap();
    standby.kill();
    standby.restart();
    encryption::check(&standby, 0..12);
    assert_eq!([files_with_marker(standby.data()), files_with_marker(&hidden)], ["", ""]);
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn the_follower_of_a_node_that_was_down_replaces_it() {
    need_python!();
    let scratch = TestDir::new("standby-absent");
    let target = BackupTarget::directory(&scratch.path().join("target"));
    let mut cluster = replicated_tables::start("standby-absent");
    let mut writer = ChainWriter::start(&cluster.nodes);
    target.make_point(&cluster.nodes[0], &["--standby", "--every", "1s", "--plaintext"]);
    let mut followers = [1, 2, 3].map(|id| {
        let options = launch("standby-absent-follower", cluster.certificates(), "other", None).small_files();
        target.follower(options.listen("node", &free_address().to_string()), id).begin()
    });
    await_health(&cluster.nodes[0]);
    // The writer must have connected to all nodes.
    writer.advance();
    cluster.nodes[2].kill();
    let progress = writer.advance();
    target.wait_for_point(&progress.time, &[1, 2]);
    check_exit(&target.promote(&[]), 69, "node 3 of the primary takes no part");

    // The primary still runs, and stops serving clients when it reads the fence.
    check_exit(&target.promote(&["--force"]), 0, "Later writes are lost");
    await_status(&cluster.nodes[0], "the standby was promoted");
    drop(writer);
    cluster.nodes.clear();
    followers.iter_mut().for_each(Server::wait_until_ready);
    let status = operate(&followers[0], &["status", "--wait", "120"]);
    assert!(status.contains(": 3 nodes") && status.contains("survives the loss of any zone"), "{status}");
    assert!(check_chain(&followers[2]) >= progress.rounds);
    followers[2].kill();
    followers[2].restart();
    await_health(&followers[2]);
}
