//! Reads the passwords that commands need from files, environment variables or the terminal.
//!
//! No command takes a password as an argument, because every user of a machine can see the arguments of its processes.

use std::{env::VarError, path::Path};

use credentials::MAX_PASSWORD_BYTES;

use crate::exit::{ExitError, ExitReason, system};

/// Returns the password in `file`, or otherwise in the environment variable `variable`. Returns `None` if there is
/// neither.
pub(crate) fn provided(file: Option<&Path>, variable: &str) -> Result<Option<String>, ExitError> {
    let Some(file) = file else {
        return match std::env::var(variable) {
            Ok(password) => check(password).map(Some),
            Err(VarError::NotPresent) => Ok(None),
            Err(VarError::NotUnicode(_)) => Err(invalid(&format!("{variable} is not valid UTF-8"))),
        };
    };
    let runtime = runtime::task::runtime(1).map_err(system)?;
    // UTF-16 takes twice the bytes, and the file may have a byte order mark and line breaks.
    let read = runtime.block_on(runtime::operator_files::read_text(file, 2 * MAX_PASSWORD_BYTES as u64 + 16));
    let unusable = |why: &str| invalid(&format!("{}: {why}", file.display()));
    let password = read.map_err(|error| unusable(&error.to_string()))?;
    if password.contains([char::REPLACEMENT_CHARACTER, '\0']) {
        return Err(unusable("not valid UTF-8"));
    }
    check(password.trim_matches(['\r', '\n']).to_owned()).map(Some)
}

/// Asks for the password of a user on the terminal.
pub(crate) fn ask(user: &str) -> Result<String, ExitError> {
    eprint!("Password of {user}: ");
    let password = runtime::terminal::read_hidden_line();
    eprintln!();
    let missing = || invalid("there is no terminal to ask for the password; set HOLDFAST_PASSWORD");
    check(password.ok_or_else(missing)?)
}

fn check(password: String) -> Result<String, ExitError> {
    match password.len() {
        1..=MAX_PASSWORD_BYTES => Ok(password),
        _ => Err(invalid(&format!("a password must have 1 to {MAX_PASSWORD_BYTES} bytes"))),
    }
}

fn invalid(why: &str) -> ExitError {
    ExitError::new(ExitReason::Settings, why)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::disallowed_methods)]

    use runtime::temp_dir::TempDir;

    use super::*;

    #[test]
    fn a_password_file_may_end_with_a_line_break() {
        let folder = TempDir::new("holdfast-passwords").unwrap();
        let file = folder.path().join("password");
        for (content, password) in [("a b", Some("a b")), ("secret\n", Some("secret")), ("\n", None)] {
            std::fs::write(&file, content).unwrap();
            let read = provided(Some(&file), "HOLDFAST_NO_SUCH_VARIABLE").ok().flatten();
            assert_eq!(read.as_deref(), password, "{content:?}");
        }
        assert!(provided(None, "HOLDFAST_NO_SUCH_VARIABLE").unwrap().is_none());
    }
}
