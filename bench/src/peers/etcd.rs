//! Starts etcd 3.7.3, a single member. By default, etcd syncs every write before acknowledging it.
//!
//! Go builds the server from its module. If the environment variable `HOLDFAST_ETCD` contains the path of an etcd
//! binary, that one is started instead.

use std::{fs, io, net::SocketAddr, path::PathBuf, process::Command};

use crate::{
    BenchResult,
    measured_server::{Addresses, Server, ServerKind, ask, free_port, loopback, number_after},
    paths,
};

/// A program that consists of etcd's server. `go install` does not accept etcd's own program, because its module
/// replaces other modules.
const PROGRAM: &str = r#"package main

import (
	"os"

	"go.etcd.io/etcd/server/v3/etcdmain"
)

func main() { etcdmain.Main(os.Args) }
"#;

/// Arguments of `go` that build [`PROGRAM`].
const BUILD: [&[&str]; 4] = [
    &["mod", "init", "peer"],
    &["get", "go.etcd.io/etcd/server/v3@v3.7.3"],
    &["mod", "tidy"],
    &["build", "-o", "etcd", "."],
];

/// Maximum size of the database: 8 GiB. A long benchmark exceeds the default of 2 GiB, because etcd keeps the history.
const QUOTA_BYTES: &str = "8589934592";

pub(crate) async fn start() -> BenchResult<Server> {
    start_in(ServerKind::Etcd.name()).await
}

/// Starts a server on the folder `folder`, which is emptied first.
pub async fn start_in(folder: &str) -> BenchResult<Server> {
    let data = paths::data(folder);
    paths::emptied(&data)?;
    start_on(data).await
}

/// Starts a server on the existing folder `data`.
pub(crate) async fn start_on(data: PathBuf) -> BenchResult<Server> {
    let address = loopback(free_port()?);
    let client_url = format!("http://{address}");
    let peer_url = format!("http://{}", loopback(free_port()?));
    let members = format!("default={peer_url}");
    let mut command = Command::new(binary()?);
    command.arg("--data-dir").arg(&data).args(["--quota-backend-bytes", QUOTA_BYTES]);
    command.args(["--listen-client-urls", &client_url, "--advertise-client-urls", &client_url]);
    command.args(["--listen-peer-urls", &peer_url, "--initial-advertise-peer-urls", &peer_url]);
    command.args(["--initial-cluster", &members]);
    let is_ready = || {
        let is_healthy = get(address, "/health").ok()?.contains(r#""health":"true""#);
        is_healthy.then_some(Addresses { etcd: Some(address), ..Addresses::default() })
    };
    Server::launch(ServerKind::Etcd, command, data, is_ready).await
}

/// Returns the path of the server's binary. Builds it if necessary, which takes minutes.
fn binary() -> BenchResult<PathBuf> {
    if let Some(binary) = std::env::var_os("HOLDFAST_ETCD") {
        return Ok(binary.into());
    }
    let folder = paths::peer("etcd-3.7.3");
    let binary = folder.join("etcd");
    if binary.exists() {
        return Ok(binary);
    }
    eprintln!("building etcd in {}", folder.display());
    paths::emptied(&folder)?;
    fs::write(folder.join("main.go"), PROGRAM)?;
    for arguments in BUILD {
        let status = Command::new("go")
            .current_dir(&folder)
            .args(arguments)
            .status()
            .map_err(|error| format!("cannot run go, which builds etcd (see HOLDFAST_ETCD): {error}"))?;
        if !status.success() {
            return Err(format!("etcd cannot be built: go {} failed", arguments.join(" ")).into());
        }
    }
    Ok(binary)
}

/// Returns the number of fsyncs of the write-ahead log so far.
pub(crate) fn fsyncs(address: SocketAddr) -> BenchResult<Option<u64>> {
    Ok(number_after(&get(address, "/metrics")?, "etcd_disk_wal_fsync_duration_seconds_count"))
}

/// Returns the response to `GET path`. With HTTP/1.0, the server does not split the response into chunks.
fn get(address: SocketAddr, path: &str) -> io::Result<String> {
    ask(address, format!("GET {path} HTTP/1.0\r\n\r\n").as_bytes())
}
