//! Tests that no limit makes data unreadable: what the server accepts, it also reads from its log and from its files.

use crate::{
    harness::{Program, Server, cluster::LIMIT, server::verify},
    need_python,
};

#[test]
#[ignore = "cargo xtask test --long clients"]
fn the_largest_accepted_values_are_readable_after_a_kill_and_a_stop() {
    need_python!();
    let mut server = Server::start("largest-values");
    let mut program = Program::start(&server, "several_protocols/largest_values.py", &[]);
    program.expect("kill", 3 * LIMIT);
    server.kill();
    server.restart();
    program.tell("restarted");
    program.expect("stop", LIMIT);
    assert!(server.stop("TERM").success());
    assert_eq!(verify(server.data()).0, 0);
    server.restart();
    program.tell("restarted");
    assert_eq!(program.finish().last().unwrap(), "done");
}
