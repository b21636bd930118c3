//! Builds the API server of Kubernetes 1.37.2 with Go.
//!
//! If the environment variable `HOLDFAST_KUBE_APISERVER` contains the path of an API server, that one is used instead.

use std::{
    error::Error,
    fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use crate::{python, run, target};

/// Version without its first number, which is 1 for Kubernetes and 0 for its libraries.
const VERSION: &str = "37.2";

/// A program that consists of the API server. `go install` does not accept Kubernetes' own program, because its module
/// replaces other modules.
const PROGRAM: &str = r#"package main

import (
	"os"

	"k8s.io/component-base/cli"
	"k8s.io/kubernetes/cmd/kube-apiserver/app"
)

func main() { os.Exit(cli.Run(app.NewAPIServerCommand())) }
"#;

/// Returns the program that uses the API server.
pub(super) fn prepare(root: &Path, folder: &Path) -> Result<Command, Box<dyn Error>> {
    let api_server = api_server(root)?;
    let (interpreter, _) = python::interpreter()?;
    let mut program = python::command(root, interpreter);
    program
        .arg(root.join(python::PROGRAMS).join("applications/kubernetes_objects.py"))
        .arg(api_server)
        .arg(folder);
    Ok(program)
}

/// Returns the path of the API server. Builds it if necessary.
fn api_server(root: &Path) -> Result<PathBuf, Box<dyn Error>> {
    if let Some(binary) = std::env::var_os("HOLDFAST_KUBE_APISERVER") {
        return Ok(binary.into());
    }
    let folder = target(root).join("peers").join(format!("kube-apiserver-1.{VERSION}"));
    let binary = folder.join("kube-apiserver");
    if binary.exists() {
        return Ok(binary);
    }
    run::can_run("go", "version")?;
    eprintln!("xtask: building {}, which takes 13 minutes on two cores", binary.display());
    crate::empty_folder(&folder)?;
    fs::write(folder.join("main.go"), PROGRAM)?;
    fs::write(folder.join("go.mod"), module(&folder)?)?;
    for arguments in [&["mod", "tidy"][..], &["build", "-trimpath", "-o", "kube-apiserver", "."]] {
        if !run::succeeds(Command::new("go").current_dir(&folder).args(arguments)) {
            return Err("Go cannot build the API server of Kubernetes".into());
        }
    }
    Ok(binary)
}

/// Returns the description of the Go module in `folder`, which contains [`PROGRAM`].
fn module(folder: &Path) -> Result<String, Box<dyn Error>> {
    let kubernetes = format!("k8s.io/kubernetes@v1.{VERSION}");
    let mut download = Command::new("go");
    download.current_dir(folder).args(["mod", "download", "-json", &kubernetes]).stderr(Stdio::inherit());
    let downloaded: serde_json::Value = serde_json::from_slice(&download.output()?.stdout)?;
    let module = downloaded["GoMod"].as_str().ok_or("Go cannot download Kubernetes")?;
    Ok(module_with_libraries(&fs::read_to_string(module)?))
}

/// Returns the description of a module that uses Kubernetes, whose own module has the description `kubernetes`. The
/// latter names its libraries with the version 0.0.0, which exists only in Kubernetes' repository. So each library is
/// replaced by its release of the same day.
fn module_with_libraries(kubernetes: &str) -> String {
    let mut module = format!("module peer\n\ngo 1.26.0\n\nrequire k8s.io/kubernetes v1.{VERSION}\n");
    for line in kubernetes.lines() {
        if let Some(library) = line.trim().strip_suffix(" v0.0.0") {
            module.push_str(&format!("\nreplace {library} => {library} v0.{VERSION}\n"));
        }
    }
    module
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kubernetes_libraries_are_replaced_by_their_releases() {
        let kubernetes = "require (
\tk8s.io/api v0.0.0
\tk8s.io/klog/v2 v2.140.0
)
replace k8s.io/api => ./staging/src/k8s.io/api
";
        let module = module_with_libraries(kubernetes);
        assert!(module.ends_with("v1.37.2\n\nreplace k8s.io/api => k8s.io/api v0.37.2\n"), "{module}");
    }
}
