//! Shifts the system clock of a running server, with a library that its process preloads.

use std::{fs, os::unix::fs::symlink, process::Command};

use super::{Server, ServerOptions, root};

const LINK: &str = "clock-shift";

impl ServerOptions {
    /// Lets [`Server::shift_clock`] change the system clock of this server.
    pub(crate) fn with_shifted_clock(self) -> ServerOptions {
        let [library, link] =
            ["shifted_clock.so", LINK].map(|name| self.scratch().join(name).display().to_string());
        let source = root().join("tests/integration/shifted_clock.c");
        let compiled = Command::new("cc").args(["-shared", "-fPIC", "-o", &library]).arg(source).status();
        assert!(compiled.unwrap().success());
        self.environment(&[("LD_PRELOAD", &library), ("HOLDFAST_CLOCK_SHIFT", &link)])
    }
}

impl Server {
    /// Makes the system clock differ from the right time by `seconds`, also after a restart.
    pub(crate) fn shift_clock(&self, seconds: i64) {
        let next = self.scratch().join("next-clock-shift");
        symlink(seconds.to_string(), &next).unwrap();
        fs::rename(next, self.scratch().join(LINK)).unwrap();
    }
}
