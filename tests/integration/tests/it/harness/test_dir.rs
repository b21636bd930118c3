//! A folder for each test, removed when the test has passed.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::atomic::{AtomicU32, Ordering},
};

/// A new folder under `HOLDFAST_TEST_DIR`, by default under `target/tmp`. Dropping this value removes the folder, unless
/// the test is failing.
#[derive(Debug)]
pub(crate) struct TestDir(PathBuf);

impl TestDir {
    /// Creates the folder. The path contains `name`, so that a reader recognizes the test.
    pub(crate) fn new(name: &str) -> TestDir {
        static COUNT: AtomicU32 = AtomicU32::new(0);
        let count = COUNT.fetch_add(1, Ordering::Relaxed);
        let parent = std::env::var_os("HOLDFAST_TEST_DIR").unwrap_or(env!("CARGO_TARGET_TMPDIR").into());
        let path = Path::new(&parent).join(format!("{name}-{}-{count}", std::process::id()));
        fs::create_dir_all(&path).unwrap();
        TestDir(path)
    }

    pub(crate) fn path(&self) -> &Path {
        &self.0
    }
}

impl Drop for TestDir {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("kept for inspection: {}", self.0.display());
        } else {
            let _ = fs::remove_dir_all(&self.0);
        }
    }
}
