//! Starts MinIO with one drive. By default, MinIO syncs every object before acknowledging it.
//!
//! `cargo xtask install minio` installs the program.

use std::{fs, process::Command};

use crate::{
    BenchResult,
    measured_server::{Addresses, Server, ServerKind, ask, free_port, loopback},
    paths,
};

/// Id and secret of the access key.
pub(crate) const KEY: &str = "benchmark";
pub(crate) const BUCKET: &str = "bench";

pub(crate) async fn start() -> BenchResult<Server> {
    let (program, data) =
        (paths::root().join("target/minio/bin/minio"), paths::data(ServerKind::Minio.name()));
    if !program.exists() {
        return Err("MinIO is missing: run `cargo xtask install minio`".into());
    }
    paths::emptied(&data)?;
    // MinIO treats each folder of its drive as a bucket.
    fs::create_dir(data.join(BUCKET))?;
    let address = loopback(free_port()?);
    let mut command = Command::new(program);
    command.arg("server").arg(&data).arg("--address").arg(address.to_string());
    command.envs([("MINIO_ROOT_USER", KEY), ("MINIO_ROOT_PASSWORD", KEY), ("MINIO_BROWSER", "off")]);
    // By default, replaced objects stay for five minutes, which would fill the disk.
    command.env("MINIO_API_DELETE_CLEANUP_INTERVAL", "5s");
    let is_ready = || {
        let response = ask(address, b"GET /minio/health/cluster HTTP/1.0\r\nHost: localhost\r\n\r\n").ok()?;
        response
            .lines()
            .next()?
            .contains(" 200")
            .then_some(Addresses { s3: Some(address), ..Addresses::default() })
    };
    Server::launch(ServerKind::Minio, command, data, is_ready).await
}
