//! Shifts the system clock of a running server or delays its syncs, with a library that its process preloads.
//!
//! Each library reads a number from the target of a symbolic link, which a test can replace atomically.

use std::{fs, os::unix::fs::symlink, process::Command, time::Duration};

use super::{Server, ServerOptions, root};

impl ServerOptions {
    /// Lets [`Server::shift_clock`] change the system clock of this server.
    pub(crate) fn with_shifted_clock(self) -> ServerOptions {
        self.preload("shifted_clock", "HOLDFAST_CLOCK_SHIFT")
    }

    /// Lets [`Server::delay_syncs`] slow down the disk of this server.
    pub(crate) fn with_slow_syncs(self) -> ServerOptions {
        self.preload("slow_syncs", "HOLDFAST_SYNC_DELAY")
    }

    /// Compiles and preloads the library `name`. The environment variable `variable` gets the path of the library's
    /// link.
    fn preload(self, name: &str, variable: &'static str) -> ServerOptions {
        let [library, link] =
            [&format!("{name}.so"), name].map(|name| self.scratch().join(name).display().to_string());
        let source = root().join(format!("tests/integration/{name}.c"));
        let compiled = Command::new("cc").args(["-shared", "-fPIC", "-o", &library]).arg(source).status();
        assert!(compiled.unwrap().success());
        self.environment(&[("LD_PRELOAD", &library), (variable, &link)])
    }
}

impl Server {
    /// Makes the system clock differ from the right time by `seconds`, also after a restart.
    pub(crate) fn shift_clock(&self, seconds: i64) {
        self.tell_library("shifted_clock", &seconds.to_string());
    }

    /// Makes each sync of the disk take this much longer.
    pub(crate) fn delay_syncs(&self, delay: Duration) {
        self.tell_library("slow_syncs", &delay.as_millis().to_string());
    }

    fn tell_library(&self, name: &str, number: &str) {
        let next = self.scratch().join("next-link");
        symlink(number, &next).unwrap();
        fs::rename(next, self.scratch().join(name)).unwrap();
    }
}
