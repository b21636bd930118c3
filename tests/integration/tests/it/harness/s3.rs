//! Real S3 servers on loopback, each with one empty bucket: moto and MinIO.
//!
//! MinIO checks credentials and signatures. moto accepts all credentials.

use std::{
    fs::{self, File},
    net::SocketAddr,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    time::Duration,
};

use super::{Process, Program, TestDir, eventually, http, ports::free_address, root, signal, skip};

const BUCKET: &str = "backups";
const ACCESS_KEY: &str = "holdfast-tests";
const SECRET_KEY: &str = "secret-of-the-tests";
/// Time limit for the start of a server.
const START_LIMIT: Duration = Duration::from_secs(90);

/// An S3 server, killed when dropped.
pub(crate) struct S3Server {
    address: SocketAddr,
    kind: Kind,
}

enum Kind {
    Moto(Program),
    /// `process` is `None` while the server is killed.
    Minio {
        process: Option<Process>,
        program: PathBuf,
        folder: TestDir,
    },
}

impl S3Server {
    /// Starts moto. If it is not installed, marks the test as skipped and returns `None`.
    pub(crate) fn moto() -> Option<S3Server> {
        let mut command = Command::new(installed("moto", "HOLDFAST_MOTO", "target/moto/bin/python")?);
        let address = free_address();
        command.arg(root().join("tests/integration/python/helpers/moto_s3.py"));
        command.args([&address.ip().to_string(), &address.port().to_string(), BUCKET]);
        // Lists then have several pages without thousands of objects.
        command.env("MOTO_S3_DEFAULT_MAX_KEYS", "20");
        let mut server = S3Server { address, kind: Kind::Moto(Program::start_command("moto", command)) };
        server.start_again();
        Some(server)
    }

    /// Starts MinIO. If it is not installed, marks the test as skipped and returns `None`.
    pub(crate) fn minio() -> Option<S3Server> {
        let program = installed("MinIO", "HOLDFAST_MINIO", "target/minio/bin/minio")?;
        let folder = TestDir::new("minio");
        // MinIO treats each folder of its drive as a bucket.
        fs::create_dir_all(folder.path().join("data").join(BUCKET)).unwrap();
        let kind = Kind::Minio { process: None, program, folder };
        let mut server = S3Server { address: free_address(), kind };
        server.start_again();
        Some(server)
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the folder in which MinIO keeps its objects.
    pub(crate) fn folder(&self) -> &Path {
        let Kind::Minio { folder, .. } = &self.kind else { panic!("moto keeps its objects in memory") };
        folder.path()
    }

    /// Returns the URL of `prefix` in the bucket, with the endpoint.
    pub(crate) fn url(&self, prefix: &str) -> String {
        format!("s3://{BUCKET}/{prefix}?endpoint=http://{}", self.address)
    }

    /// Returns the environment variables with which nodes and commands may use the bucket. They override the
    /// credentials and the region of the person who runs the tests.
    pub(crate) fn environment(&self) -> [(&'static str, &'static str); 4] {
        [
            ("AWS_ACCESS_KEY_ID", ACCESS_KEY),
            ("AWS_SECRET_ACCESS_KEY", SECRET_KEY),
            ("AWS_SESSION_TOKEN", ""),
            ("AWS_REGION", "us-east-1"),
        ]
    }

    /// Makes the server refuse connections until [`S3Server::start_again`]. The server must not be paused. moto only
    /// closes its port, because its objects are in memory.
    pub(crate) fn kill(&mut self) {
        match &mut self.kind {
            Kind::Moto(program) => tell(program, "stop"),
            Kind::Minio { process, .. } => *process = None,
        }
    }

    /// Starts a killed server on the same port, with the same objects. Returns when the server answers.
    pub(crate) fn start_again(&mut self) {
        let (process, program, folder) = match &mut self.kind {
            Kind::Moto(program) => return tell(program, "start"),
            Kind::Minio { process, program, folder } => (process, program, folder.path()),
        };
        let log = File::options().create(true).append(true).open(folder.join("log")).unwrap();
        let mut command = Command::new(program);
        command.args(["server", "--quiet", "--address", &self.address.to_string()]);
        command.arg("--certs-dir").arg(folder.join("certificates")).arg(folder.join("data"));
        command.envs([("MINIO_ROOT_USER", ACCESS_KEY), ("MINIO_ROOT_PASSWORD", SECRET_KEY)]);
        // `MINIO_CI_CD` makes MinIO reserve less memory.
        command.envs([("MINIO_BROWSER", "off"), ("MINIO_UPDATE", "off"), ("MINIO_CI_CD", "on")]);
        command.stdin(Stdio::null()).stdout(log.try_clone().unwrap()).stderr(log);
        let process = process.insert(Process::start(command));
        eventually("MinIO answers", START_LIMIT, || {
            assert!(process.ended().is_none(), "MinIO has ended; see {}", folder.join("log").display());
            http::get(self.address, "/minio/health/cluster").ok().filter(|(status, _)| *status == 200)
        });
    }

    /// Makes the server hang until [`S3Server::resume`]: the kernel accepts connections, but nothing answers.
    pub(crate) fn pause(&self) {
        signal(self.pid(), "STOP");
        // The threads of a process continue until one of them has handled the signal.
        eventually("the server stops", START_LIMIT, || {
            let status = fs::read_to_string(format!("/proc/{}/status", self.pid())).unwrap();
            status.contains("(stopped)").then_some(())
        });
    }

    pub(crate) fn resume(&self) {
        signal(self.pid(), "CONT");
    }

    fn pid(&self) -> u32 {
        match &self.kind {
            Kind::Moto(program) => program.pid(),
            Kind::Minio { process, .. } => process.as_ref().expect("the server is not killed").pid(),
        }
    }
}

fn tell(moto: &mut Program, command: &str) {
    moto.tell(command);
    moto.expect("done", START_LIMIT);
}

/// Returns the program that the environment variable `variable` names, or else `path` in the repository. If that
/// program is missing, marks the test as skipped and returns `None`.
fn installed(server: &str, variable: &str, path: &str) -> Option<PathBuf> {
    let named = std::env::var_os(variable).map(PathBuf::from);
    let program = named.or_else(|| Some(root().join(path)).filter(|path| path.exists()));
    if program.is_none() {
        skip(&format!("{server} is missing; `cargo xtask {}` installs it", server.to_lowercase()));
    }
    program
}
