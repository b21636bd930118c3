//! Implements `holdfast certificate`, which creates the TLS certificate of a node for operators who have no authority.

use std::path::PathBuf;

use runtime::{Clock, Disk};
use serde_json::json;

use crate::{
    data_directory::certificate_files,
    exit::{ExitError, unusable},
    report::{self, say},
};

/// Names and addresses by which programs on the same machine reach a node.
const LOCAL_HOSTS: [&str; 3] = ["localhost", "127.0.0.1", "::1"];

/// Arguments of `holdfast certificate`.
#[derive(Debug, clap::Args)]
pub(crate) struct CertificateArgs {
    /// Names and IP addresses by which clients reach the node, such as `store-1.example.org` or `10.0.0.1`.
    #[arg(value_name = "HOST", required = true)]
    hosts: Vec<String>,
    /// Data directory of the node.
    #[arg(long, value_name = "DIR", default_value = "holdfast-data")]
    data_dir: PathBuf,
}

/// Creates a certificate for the hosts, and says how clients and other nodes use it.
pub(crate) fn certificate(options: &CertificateArgs) -> Result<(), ExitError> {
    let disk = Disk::real(&options.data_dir).map_err(unusable)?;
    let local = LOCAL_HOSTS.into_iter().filter(|local| !options.hosts.iter().any(|host| host == local));
    let hosts: Vec<String> = options.hosts.iter().cloned().chain(local.map(str::to_owned)).collect();
    certificate_files::create(&disk, &hosts, Clock::real().wall_micros())?;
    let authority = certificate_files::authority_path(&options.data_dir);
    let (authority, host) = (authority.display(), &options.hosts[0]);
    report::record(json!({ "hosts": hosts, "authority": authority.to_string() }));
    say!(
        "The certificate for {} is valid for five years. A node in {} uses it from now on.\n\n\
         Clients must trust the authority in {authority}:\n\n    \
         curl --cacert {authority} https://{host}:7070/health\n    \
         SSL_CERTFILE={authority} cqlsh --ssl {host}\n\n\
         Other nodes of the cluster need the same authority: copy the folder {} into their data directories. If the \
         certificate is not for their hosts, run this command there too.",
        hosts.join(", "),
        options.data_dir.display(),
        options.data_dir.join(certificate_files::FOLDER).display(),
    );
    Ok(())
}
