//! Paths of the benchmarks: peers, data and logs are under `target/`.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

/// Returns the root of the workspace.
pub fn root() -> PathBuf {
    let crate_folder = Path::new(env!("CARGO_MANIFEST_DIR"));
    crate_folder.ancestors().nth(1).unwrap_or(crate_folder).to_owned()
}

/// Returns the path of the program `name`, which Cargo has built into the same folder as this program.
pub fn program(name: &str) -> PathBuf {
    std::env::current_exe().unwrap_or_default().with_file_name(name)
}

/// Returns the folder for the files of the peer `name`.
pub fn peer(name: &str) -> PathBuf {
    root().join("target/peers").join(name)
}

/// Returns the data folder of a server under load. The folder is emptied before every start.
pub fn data(server: &str) -> PathBuf {
    root().join("target/bench/data").join(server)
}

/// Returns the path of the file that receives a server's output.
pub fn log(server: &str) -> PathBuf {
    root().join("target/bench/logs").join(format!("{server}.log"))
}

/// Creates the empty folder `folder`. An existing folder is deleted first.
pub fn emptied(folder: &Path) -> io::Result<()> {
    remove(folder)?;
    fs::create_dir_all(folder)
}

/// Removes `folder` if it exists.
pub fn remove(folder: &Path) -> io::Result<()> {
    match fs::remove_dir_all(folder) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}
