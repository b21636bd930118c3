//! Compares the output of a test with its golden file.
//!
//! With `GOLDEN=write` in the environment, the output replaces the file. Review the difference before you commit it.

use std::{env, fs, path::Path};

/// Panics at the first line in which `output` differs from the file at `path`.
#[track_caller]
pub fn check_golden(path: impl AsRef<Path>, output: &str) {
    if env::var("GOLDEN").is_ok_and(|mode| mode == "write") {
        fs::write(&path, output).expect("the golden file can be written");
    }
    check_recorded(path, output);
}

/// Works like [`check_golden`], but never replaces the file.
#[track_caller]
pub fn check_recorded(path: impl AsRef<Path>, output: &str) {
    let (path, golden) = (path.as_ref().display(), read(path.as_ref()));
    for (line, (expected, got)) in (1..).zip(golden.lines().zip(output.lines())) {
        assert!(got == expected, "{path}:{line} differs\nexpected: {expected}\n     got: {got}");
    }
    assert_eq!(output.lines().count(), golden.lines().count(), "the number of lines of {path}");
}

/// Works like [`check_golden`] for a document whose end is written by hand.
#[track_caller]
pub fn check_generated_page(path: impl AsRef<Path>, generated: &str) {
    let old = read(path.as_ref());
    let rest = old.find("\n<!-- Written by hand").expect("the page marks the part that is written by hand");
    check_golden(path, &[generated, &old[rest..]].concat());
}

fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}
