//! Runs the commands for a directory or a bucket with backups, and looks at the files that they leave.

use std::{
    fs,
    path::Path,
    process::{Command, Output},
};

use super::{
    Server, ServerOptions, cluster::LIMIT, eventually, http, s3::S3Server, server::binary, users::operator,
};

/// A directory or a bucket with the backups of one cluster.
pub(crate) struct BackupTarget {
    pub(crate) url: String,
    /// Environment variables for the commands that read the target.
    pub(crate) environment: Vec<(&'static str, &'static str)>,
}

/// A restore point with all its parts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct UploadedPoint {
    /// Time in UTC, with milliseconds. These texts sort as the times do.
    pub(crate) time: String,
    /// Ids of the nodes that took part.
    pub(crate) nodes: Vec<u64>,
}

impl BackupTarget {
    pub(crate) fn directory(path: &Path) -> BackupTarget {
        BackupTarget { url: path.display().to_string(), environment: Vec::new() }
    }

    pub(crate) fn bucket(server: &S3Server, prefix: &str) -> BackupTarget {
        BackupTarget { url: server.url(prefix), environment: server.environment().to_vec() }
    }

    /// Creates a bucket at a node of another cluster.
    pub(crate) fn at_node(node: &Server) -> BackupTarget {
        assert_eq!(http::request(node.address("s3"), "PUT", "/backups", &[]).unwrap().0, 200);
        BackupTarget {
            url: format!("s3://backups/prod?endpoint=http://{}", node.address("s3")),
            environment: vec![
                ("AWS_ACCESS_KEY_ID", "any"),
                ("AWS_SECRET_ACCESS_KEY", "any"),
                ("AWS_REGION", "us-east-1"),
            ],
        }
    }

    /// Turns the options of a node into those of the follower of the node `id`.
    pub(crate) fn follower(&self, options: ServerOptions, id: u64) -> ServerOptions {
        options.follow(&self.url).environment(&self.environment).flags(&["--node", &id.to_string()])
    }

    /// Runs `holdfast standby promote`. It waits long, because the machine may be busy.
    pub(crate) fn promote(&self, flags: &[&str]) -> Output {
        self.command(&["standby", "promote"]).args(["--wait", "120"]).args(flags).output().unwrap()
    }

    /// Returns the command `holdfast ARGUMENTS URL`.
    pub(crate) fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(binary());
        command.args(arguments).arg(&self.url).envs(self.environment.iter().copied());
        command
    }

    /// Runs `holdfast backup start` at `node`.
    pub(crate) fn start(&self, node: &Server, flags: &[&str]) -> Output {
        operator(node, &["backup", "start", &self.url]).args(flags).output().unwrap()
    }

    /// Starts backups, or starts them again. Returns the time of the complete point that the command has waited for.
    #[track_caller]
    pub(crate) fn make_point(&self, node: &Server, flags: &[&str]) -> String {
        // On a busy machine, a node may count as down for a moment.
        let is_final = |output: &Output| !super::users::text(output).contains("this point is incomplete");
        let output =
            eventually("a complete point", 2 * LIMIT, || Some(self.start(node, flags)).filter(is_final));
        let said = check_exit(&output, 0, "uploaded the restore point");
        said.split_whitespace().next_back().unwrap().to_owned()
    }

    /// Runs `holdfast restore` into the directory `data`.
    pub(crate) fn restore(&self, data: &Path, flags: &[&str]) -> Output {
        self.command(&["restore"]).arg("--data-dir").arg(data).args(flags).output().unwrap()
    }

    pub(crate) fn verify(&self) -> Output {
        self.command(&["backup", "verify"]).output().unwrap()
    }

    /// Returns the complete points, oldest first.
    pub(crate) fn points(&self) -> Vec<UploadedPoint> {
        let output = self.command(&["backup", "list", "--json"]).output().unwrap();
        let listed: serde_json::Value = serde_json::from_str(&check_exit(&output, 0, "")).unwrap();
        let complete = listed["points"].as_array().unwrap().iter().filter(|it| it["state"] == "complete");
        let point = |point: &serde_json::Value| UploadedPoint {
            time: point["time"].as_str().unwrap().to_owned(),
            nodes: serde_json::from_value(point["nodes"].clone()).unwrap(),
        };
        complete.map(point).collect()
    }

    /// Waits for a point of exactly these nodes that is later than the time `after`.
    pub(crate) fn wait_for_point(&self, after: &str, nodes: &[u64]) -> UploadedPoint {
        eventually(&format!("a point of the nodes {nodes:?} after {after}"), 2 * LIMIT, || {
            // Each listing starts a process, which would slow the nodes down.
            std::thread::sleep(std::time::Duration::from_millis(200));
            self.points().into_iter().find(|point| *point.time > *after && point.nodes == nodes)
        })
    }
}

/// Checks that a command has ended with `code` and has printed `expected`. Returns all that it has printed.
#[track_caller]
pub(crate) fn check_exit(output: &Output, code: i32, expected: &str) -> String {
    let said = super::users::text(output);
    let is_expected = output.status.code() == Some(code) && said.contains(expected);
    assert!(
        is_expected,
        "expected the exit code {code} and {expected:?}, but got {}:\n{said}",
        output.status
    );
    said
}

/// Returns the sorted names of the files and folders in `folder`. A missing folder has none.
pub(crate) fn names_in(folder: &Path) -> Vec<String> {
    let entries = fs::read_dir(folder).into_iter().flatten();
    let mut names: Vec<_> = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    names
}

/// Checks that a refused restore or fork has left nothing in `data` but the file for its lock.
#[track_caller]
pub(crate) fn check_empty(data: &Path) {
    let names = names_in(data);
    assert!(names.iter().all(|name| name == "LOCK"), "{} contains {names:?}", data.display());
}
