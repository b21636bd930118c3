//! Runs servers at which clients must log in, and the commands that manage their users.

use std::process::{Command, Output};

use super::{Server, ServerOptions, server::binary};

/// Name of the superuser that [`Server::start_with_users`] creates.
pub(crate) const ADMIN: &str = "admin";

/// Password of all users that [`operator`] creates.
pub(crate) const PASSWORD: &str = "correct-horse-battery";

impl ServerOptions {
    /// Makes clients log in, although the server listens only on loopback addresses.
    pub(crate) fn requires_login(self) -> ServerOptions {
        self.flags(&["--set", "auth.required=true"])
    }
}

impl Server {
    /// Starts a server at which clients must log in. Creates the superuser [`ADMIN`].
    pub(crate) fn start_with_users(name: &str) -> Server {
        let server = ServerOptions::new(name).requires_login().start();
        operate(&server, &["user", "add", ADMIN, "--superuser"]);
        server
    }
}

/// Returns the command `holdfast ARGUMENTS` for the node `server`. The node's data directory proves that the caller is
/// its operator. New users get [`PASSWORD`].
pub(crate) fn operator(server: &Server, arguments: &[&str]) -> Command {
    let mut command = Command::new(binary());
    command
        .args(arguments)
        .arg("--http")
        .arg(server.http().to_string())
        .arg("--data-dir")
        .arg(server.data_seen_from_outside());
    command.env("HOLDFAST_NEW_PASSWORD", PASSWORD);
    command
}

/// Runs the command `holdfast ARGUMENTS`, which must succeed. Returns its standard output.
pub(crate) fn operate(server: &Server, arguments: &[&str]) -> String {
    let output = operator(server, arguments).output().unwrap();
    assert!(output.status.success(), "{arguments:?}: {}", text(&output));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// Gives `user` an access key for S3. Its id is the name of the user, and its secret is [`PASSWORD`].
pub(crate) fn add_access_key(server: &Server, user: &str) {
    let mut command = operator(server, &["user", "access-key", user]);
    let output = command.env("HOLDFAST_NEW_ACCESS_KEY", format!("{user}:{PASSWORD}")).output().unwrap();
    assert!(output.status.success(), "{}", text(&output));
}

/// Writes a file with a token of `user` for HDFS, and returns its path. The key of the token is [`PASSWORD`].
pub(crate) fn add_hadoop_token(server: &Server, user: &str) -> std::path::PathBuf {
    let file = server.scratch().join(format!("{user}.token"));
    let mut command = operator(server, &["user", "hadoop-token", user, file.to_str().unwrap()]);
    let output = command.env("HOLDFAST_NEW_HADOOP_KEY", PASSWORD).output().unwrap();
    assert!(output.status.success(), "{}", text(&output));
    file
}

/// Lets `user` log in with the protocols that accept no password. Its bearer token is `USER:PASSWORD`.
pub(crate) fn add_keys(server: &Server, user: &str) {
    add_access_key(server, user);
    add_hadoop_token(server, user);
    let output = operator(server, &["user", "token", user])
        .env("HOLDFAST_NEW_TOKEN", format!("{user}:{PASSWORD}"))
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", text(&output));
}

/// Returns everything that a command has printed.
pub(crate) fn text(output: &Output) -> String {
    String::from_utf8_lossy(&[&output.stdout[..], &output.stderr].concat()).into_owned()
}
