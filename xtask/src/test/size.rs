//! Defines the sizes of tests, with their commands and budgets. `docs/testing.md` describes them.
//!
//! A test without an attribute is quick. Any other test names its command: `#[ignore = "cargo xtask test --more"]`.
//! So plain `cargo test` runs the quick tests, and prints the command of each other one.

/// Beginning of the reason of an ignored function that checks nothing, such as one that records golden files.
const NO_TEST: &str = "not a test: ";

/// The command that runs a test.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Size {
    Quick,
    More,
    Long(LongPart),
}

/// A part of `cargo xtask test --long`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LongPart {
    pub(crate) name: &'static str,
    pub(crate) profile: Profile,
}

/// The profile of Cargo that a long part uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Profile {
    /// The integration tests start the release build.
    Release,
    /// The test programs and simulators are optimized, and keep their debug assertions.
    Sim,
}

/// Repeats the integration tests of the smaller sizes, and runs rustdoc and cargo-deny.
pub(crate) const RELEASE: LongPart = LongPart { name: "release", profile: Profile::Release };
pub(crate) const MODELS: LongPart = LongPart { name: "models", profile: Profile::Sim };
pub(crate) const BUGS: LongPart = LongPart { name: "bugs", profile: Profile::Sim };
pub(crate) const NEW_SEEDS: LongPart = LongPart { name: "new-seeds", profile: Profile::Sim };

pub(crate) const LONG_PARTS: [LongPart; 9] = [
    RELEASE,
    LongPart { name: "clients", profile: Profile::Release },
    LongPart { name: "clusters", profile: Profile::Release },
    LongPart { name: "delays", profile: Profile::Release },
    LongPart { name: "scale", profile: Profile::Release },
    LongPart { name: "soak", profile: Profile::Release },
    MODELS,
    BUGS,
    NEW_SEEDS,
];

impl Size {
    pub(crate) fn all() -> impl Iterator<Item = Size> {
        [Size::Quick, Size::More].into_iter().chain(LONG_PARTS.map(Size::Long))
    }

    /// Returns the size of a test that is ignored for `reason`, or `None` for a function that is not a test.
    ///
    /// Errors: the reason names no command, so that the test would never run.
    pub(crate) fn of_ignored(reason: &str) -> Result<Option<Size>, String> {
        match Size::all().find(|size| *size != Size::Quick && size.command() == reason) {
            None if !reason.starts_with(NO_TEST) => Err(format!(
                "no command runs it; write `#[ignore = \"{}\"]`, or see docs/testing.md",
                Size::More.command()
            )),
            size => Ok(size),
        }
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Size::Quick => "quick",
            Size::More => "more",
            Size::Long(part) => part.name,
        }
    }

    pub(crate) fn command(self) -> String {
        match self {
            Size::Quick => "cargo xtask test".to_owned(),
            Size::More => "cargo xtask test --more".to_owned(),
            Size::Long(part) => format!("cargo xtask test --long {}", part.name),
        }
    }

    pub(crate) fn is_long(self) -> bool {
        matches!(self, Size::Long(_))
    }

    /// Returns the time that the tests may take on two cores, in seconds. Builds and clippy take the rest of the command's time.
    pub(crate) fn budget_s(self) -> u64 {
        match self {
            Size::Quick => 5 * 60,
            Size::More => 13 * 60,
            Size::Long(RELEASE) => 20 * 60,
            Size::Long(_) => 30 * 60,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_ignored_test_must_name_a_command_that_runs_it() {
        assert_eq!(Size::of_ignored("cargo xtask test --more"), Ok(Some(Size::More)));
        assert_eq!(Size::of_ignored("cargo xtask test --long bugs"), Ok(Some(Size::Long(BUGS))));
        assert_eq!(Size::of_ignored("not a test: records files"), Ok(None));
        for reason in
            ["", "flaky", "cargo xtask test", "cargo xtask test --long", "cargo xtask test --long bug"]
        {
            assert!(Size::of_ignored(reason).is_err(), "{reason}");
        }
    }
}
