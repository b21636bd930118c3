//! Writes the text that `holdfast start` prints when the node is ready.

use std::{net::SocketAddr, time::Duration};

use super::{args::StartArgs, listener_policy::ListenerPolicy, listeners};
use crate::{
    address::from_this_machine,
    protocols::{Protocol, client_protocols},
    tls_settings::TlsSetting,
};

/// The line that warns of a debug build.
const BUILD_NOTE: &str = if cfg!(debug_assertions) {
    "This build is not optimized, and 10 to 20 times slower. For production and measurements, build with --release.\n"
} else {
    ""
};

/// Returns the table that is printed when the node is ready. With `needs_user`, it says how to create the first user.
pub(super) fn banner(
    options: &StartArgs,
    open: &[(Protocol, SocketAddr)],
    policy: &ListenerPolicy,
    needs_user: bool,
    took: Duration,
) -> String {
    let location = if options.in_memory {
        "memory (lost at the end of the process)".into()
    } else {
        options.data_dir.display().to_string()
    };
    let http = open.iter().find(|(protocol, _)| *protocol == Protocol::Http);
    let http = http.map(|(_, address)| from_this_machine(*address));
    let scheme = if policy.tls(Protocol::Http) == TlsSetting::Required { "https" } else { "http" };
    let console = http.map(|address| format!("console     {scheme}://{address}/\n\n")).unwrap_or_default();
    let mut text = format!(
        "holdfast {} ready in {} ms, data in {location}\n{BUILD_NOTE}\n{console}{:<11} {:<22} try it\n",
        env!("CARGO_PKG_VERSION"),
        took.as_millis(),
        "protocol",
        "address"
    );
    // Without a login, only a few paths of the HTTP API can be tried.
    let path = if policy.requires_login == Some(true) { "health" } else { "metrics" };
    for (protocol, listening) in open {
        let address = from_this_machine(*listening);
        let is_tls_required = policy.tls(*protocol) == TlsSetting::Required;
        let try_it = match protocol {
            Protocol::Http if is_tls_required => format!("curl --insecure https://{address}/{path}"),
            _ if is_tls_required => format!("openssl s_client -connect {address}"),
            Protocol::Client(index) | Protocol::Named(index, _) => {
                (client_protocols()[*index].example)(address)
            }
            Protocol::Http => format!("curl http://{address}/{path}"),
            Protocol::Node => "holdfast token".to_owned(),
        };
        text += &format!("{:<11} {:<22} {try_it}\n", protocol.name(), listening.to_string());
    }
    for protocol in listeners::left_out(options, open) {
        let (name, port) = (protocol.name(), protocol.standard_port());
        text += &format!(
            "{name:<11} {:<22} another program has port {port}; choose a free one: --listen {name}=127.0.0.1:PORT\n",
            "off"
        );
    }
    if let Some(http) = http.filter(|_| needs_user) {
        text += &format!(
            "\nClients must log in, and there are no users yet. Create the first one:\n\n    \
             holdfast user add NAME --superuser --data-dir {location} --http {http}\n"
        );
    }
    text
}
