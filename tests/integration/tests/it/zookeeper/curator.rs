//! Tests Apache Curator, which most Java programs use instead of ZooKeeper's own client. Two clients run Curator's
//! recipes (`java/Recipes.java`). The recipes need containers, znodes with a time to live, protected names,
//! transactions, and persistent recursive watches.

use crate::harness::{Program, ServerOptions, java, root};

#[test]
#[ignore = "cargo xtask test --more"]
fn curators_recipes_work() {
    let Some(jars) = java::jars() else { return };
    let server = ServerOptions::new("curator").flags(&["--set", "zookeeper.expiry_check_ms=100"]).start();
    let mut command = java::java(&jars);
    command.arg(root().join("tests/integration/java/Recipes.java")).arg(server.zookeeper().to_string());
    let output = Program::start_command("Recipes.java", command).finish();
    assert_eq!(output.last().map(String::as_str), Some("done"), "{output:?}");
}
