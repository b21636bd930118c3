//! Builds Holdfast and starts it as a user would, on free ports.

use std::{
    fs, io,
    net::SocketAddr,
    path::{Path, PathBuf},
    process::Command,
};

use crate::{
    BenchResult,
    measured_server::{Addresses, Server, ServerKind, ask, number_after},
    paths,
};

/// Builds the binary of the server.
pub fn build() -> BenchResult<()> {
    cargo(&["--package", "server", "--bin", "holdfast"])
}

/// Builds the binary `name` of this crate.
pub fn build_bench(name: &str) -> BenchResult<()> {
    cargo(&["--package", "bench", "--bin", name])
}

/// Builds binaries with the profile `release`. If Cargo has not started this program, the existing binaries are used.
fn cargo(what: &[&str]) -> BenchResult<()> {
    let Some(cargo) = std::env::var_os("CARGO") else { return Ok(()) };
    let mut command = Command::new(cargo);
    command.current_dir(paths::root()).args(["build", "--quiet", "--release"]).args(what);
    if command.status()?.success() { Ok(()) } else { Err(format!("cargo could not build {what:?}").into()) }
}

/// Starts the server with all listeners, in an empty folder.
pub(crate) async fn start() -> BenchResult<Server> {
    let data = paths::data(ServerKind::Holdfast.name());
    paths::emptied(&data)?;
    // By default, replaced objects stay for ten minutes, which would fill the disk.
    start_on(data, &["objects.release_delay_ms=5000".to_owned()]).await
}

/// Starts the server with all listeners on the existing folder `data`. Each of `settings` has the form `NAME=VALUE`.
pub async fn start_on(data: PathBuf, settings: &[String]) -> BenchResult<Server> {
    let settings = settings.iter().flat_map(|setting| ["--set".to_owned(), setting.clone()]);
    start_with(ServerKind::Holdfast, binary(), data, &settings.collect::<Vec<_>>()).await
}

/// Starts another binary of the server with all listeners on the existing folder `data`.
pub async fn start_binary_on(binary: PathBuf, data: PathBuf) -> BenchResult<Server> {
    start_with(ServerKind::Holdfast, binary, data, &[]).await
}

/// Returns the path of the server's binary. Its build profile is that of this program.
pub fn binary() -> PathBuf {
    paths::program("holdfast")
}

/// Starts the server with all listeners on free ports, unless `arguments` specify others.
pub(crate) async fn start_with(
    kind: ServerKind,
    binary: PathBuf,
    data: PathBuf,
    arguments: &[String],
) -> BenchResult<Server> {
    let mut command = Command::new(binary);
    command.arg("start").arg("--data-dir").arg(&data);
    command.arg("--listen=all=127.0.0.1:0").args(arguments);
    let listen = data.join("listen.json");
    // If the previous process was killed, its file is still there, with old addresses.
    if let Err(error) = fs::remove_file(&listen)
        && error.kind() != io::ErrorKind::NotFound
    {
        return Err(error.into());
    }
    Server::launch(kind, command, data, || ready(&listen)).await
}

/// Returns the addresses in `listen.json`, once the server reports that it is ready.
fn ready(listen: &Path) -> Option<Addresses> {
    let addresses = parse_listen(&fs::read(listen).ok()?)?;
    let response = get(addresses.http?, "/ready").ok()?;
    response.lines().next()?.contains(" 200").then_some(addresses)
}

/// Parses `{"pid":N,"listeners":{"cql":"127.0.0.1:9042",...}}`. Returns `None` if the file is incomplete.
fn parse_listen(bytes: &[u8]) -> Option<Addresses> {
    let listen: serde_json::Value = serde_json::from_slice(bytes).ok()?;
    let address = |name: &str| listen["listeners"][name].as_str()?.parse::<SocketAddr>().ok();
    Some(Addresses {
        cql: address("cql"),
        zookeeper: address("zookeeper"),
        etcd: address("etcd"),
        kafka: address("kafka"),
        postgresql: address("postgresql"),
        s3: address("s3"),
        hdfs: address("hdfs"),
        http: address("http"),
    })
}

/// Returns the response to `GET path`, with its headers.
pub(crate) fn get(address: SocketAddr, path: &str) -> std::io::Result<String> {
    ask(address, format!("GET {path} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n").as_bytes())
}

/// Sends an admin command: `POST path`.
pub(crate) fn post(address: SocketAddr, path: &str) -> std::io::Result<String> {
    let head = format!(
        "POST {path} HTTP/1.1\r\nHost: {address}\r\nx-holdfast-order: 1\r\nConnection: close\r\n\r\n"
    );
    ask(address, head.as_bytes())
}

/// Returns how many times the write-ahead log has called fdatasync.
pub(crate) fn fsyncs(http: SocketAddr) -> BenchResult<Option<u64>> {
    Ok(number_after(&get(http, "/metrics")?, "holdfast_wal_fsyncs_total"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_incomplete_listen_file_is_ignored() {
        let complete = br#"{"pid":1,"listeners":{"cql":"127.0.0.1:9042","http":"127.0.0.1:7070"}}"#;
        let addresses = parse_listen(complete).expect("complete");
        assert_eq!(addresses.cql.map(|address| address.port()), Some(9042));
        assert_eq!(addresses.zookeeper, None);
        assert_eq!(parse_listen(&complete[..20]), None);
    }
}
