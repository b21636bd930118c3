//! Implements `holdfast completions` and `holdfast man`, whose texts come from the definition of the command line.

use std::path::Path;

use crate::{
    exit::{ExitError, system},
    report::{self, say},
};

pub(super) fn completions(mut root: clap::Command, shell: clap_complete::Shell) -> Result<(), ExitError> {
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut root, "holdfast", &mut script);
    report::deliver("script", &String::from_utf8_lossy(&script))
}

pub(super) fn man(root: clap::Command, directory: Option<&Path>) -> Result<(), ExitError> {
    if let Some(directory) = directory {
        clap_mangen::generate_to(root, directory).map_err(system)?;
        say!("wrote the man pages to {}", directory.display());
        return Ok(());
    }
    let mut page = Vec::new();
    clap_mangen::Man::new(root).render(&mut page).map_err(system)?;
    report::deliver("page", &String::from_utf8_lossy(&page))
}
