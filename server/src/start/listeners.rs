//! Opens the listeners of a node, and writes their addresses to `listen.json`.

use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr, SocketAddr},
};

use api::NodeDescriptor;
use node::AdvertisedAddresses;
use runtime::{Disk, net::Listener};

use super::args::StartArgs;
use crate::{
    address::{AdvertisedAddress, AdvertisedHost, ListenAddress},
    exit::{ExitError, ExitReason, invalid_setting},
    protocols::Protocol,
};

pub(crate) struct OpenListener {
    pub(crate) protocol: Protocol,
    pub(crate) listener: Listener,
    pub(crate) address: SocketAddr,
    /// Address at which clients reach the protocol. If they use a host name, this is the address of the listener.
    advertised: SocketAddr,
    /// Host name that clients use instead of the IP address.
    host_name: Option<String>,
}

/// Returns the addresses of the listeners, as the catalog stores them.
pub(crate) fn advertised_addresses(open: &[OpenListener]) -> AdvertisedAddresses {
    let mut addresses = AdvertisedAddresses::new();
    for OpenListener { protocol, advertised, host_name, .. } in open {
        let address = (advertised.ip(), advertised.port());
        let key = host_name.as_ref().map(|host| NodeDescriptor::host_name_key(protocol.name(), host));
        addresses.extend(key.map(|key| (key, address)));
        addresses.insert(protocol.name().to_owned(), address);
    }
    addresses
}

/// Returns true if the node can have peers. Such a node keeps its data on disk, and has the protocol `node` enabled.
pub(crate) fn can_have_peers(options: &StartArgs) -> bool {
    !options.in_memory && last_of(&options.listen, Protocol::Node) != Some(None)
}

/// Opens a listener for every enabled protocol. The listener `node` is opened only if `has_peers` is true.
pub(crate) async fn open_all(options: &StartArgs, has_peers: bool) -> Result<Vec<OpenListener>, ExitError> {
    let mut open = Vec::new();
    for protocol in Protocol::all() {
        let Some(address) = listen_address_of(options, protocol) else { continue };
        if protocol == Protocol::Node && !has_peers {
            if last_of(&options.listen, protocol).is_some() {
                return Err(invalid_setting(
                    "--in-memory excludes --listen node=IP:PORT: such a node has no peers".to_owned(),
                ));
            }
            continue;
        }
        let failed = |error| {
            let name = protocol.name();
            let message = format!(
                "the protocol {name} cannot listen on {address}: {error}\nChoose another address with \
                 --listen {name}=IP:PORT, or disable the protocol with --listen {name}=off"
            );
            ExitError::new(ExitReason::Address, message)
        };
        let listener = runtime::net::listen(address).await.map_err(failed)?;
        let address = listener.local_addr().map_err(failed)?;
        let (advertised, host_name) = advertised(options, protocol, address)?;
        open.push(OpenListener { protocol, listener, address, advertised, host_name });
    }
    Ok(open)
}

/// Returns the address on which a protocol listens, or `None` if the protocol is disabled.
pub(crate) fn listen_address_of(options: &StartArgs, protocol: Protocol) -> Option<SocketAddr> {
    let standard = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), protocol.standard_port());
    last_of(&options.listen, protocol).unwrap_or(Some(standard))
}

/// Returns the last address that the user has given for `protocol`. `Some(None)` means that the protocol is disabled.
fn last_of(flags: &[ListenAddress], protocol: Protocol) -> Option<Option<SocketAddr>> {
    flags.iter().rev().find(|flag| flag.protocol == protocol).map(|flag| flag.address)
}

/// Returns the address and the host name at which clients reach a protocol.
fn advertised(
    options: &StartArgs,
    protocol: Protocol,
    listening: SocketAddr,
) -> Result<(SocketAddr, Option<String>), ExitError> {
    match options.advertise.iter().rev().find(|flag| flag.protocol == protocol) {
        Some(AdvertisedAddress { host, port, .. }) => {
            let port = if *port == 0 { listening.port() } else { *port };
            Ok(match host {
                AdvertisedHost::Ip(ip) => (SocketAddr::new(*ip, port), None),
                AdvertisedHost::Name(name) => (SocketAddr::new(listening.ip(), port), Some(name.clone())),
            })
        }
        // Clients connect to the advertised address, so it must not be an unspecified address such as 0.0.0.0.
        None if listening.ip().is_unspecified() => Err(ExitError::new(
            ExitReason::Settings,
            format!(
                "the protocol {0} listens on all addresses; name the address that clients can reach: \
                 --advertise {0}=IP:PORT",
                protocol.name()
            ),
        )),
        None => Ok((listening, None)),
    }
}

/// Writes the addresses of the node to `listen.json`, for scripts: `{"listeners": {"cql": "127.0.0.1:9042", ...}, "pid":
/// N, "run": "..."}`. A script must check the process id, because the file may be left over from an earlier run. `run` is
/// a random text, with which commands check the node ([`crate::http_api::proof_of_run`]).
pub(crate) fn write_listen_json(
    disk: &Disk,
    open: &[(Protocol, SocketAddr)],
    run: &str,
) -> Result<(), runtime::DiskError> {
    let listeners: BTreeMap<_, _> =
        open.iter().map(|(protocol, address)| (protocol.name(), address.to_string())).collect();
    let listen = serde_json::json!({ "listeners": listeners, "pid": std::process::id(), "run": run });
    disk.replace_atomically(LISTEN_JSON, (listen.to_string() + "\n").as_bytes())
}

/// The HTTP API of a node that uses a data directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RunningNode {
    pub(crate) http: SocketAddr,
    /// Random text that identifies the run of the node.
    pub(crate) run: String,
}

/// Reads the address of the HTTP API from the `listen.json` in the data directory `disk`. The file may be left over from
/// an earlier run, so the caller has to check `run`.
pub(crate) fn running_node(disk: &Disk) -> Option<RunningNode> {
    let run = read_listen_json(disk)?["run"].as_str()?.to_owned();
    Some(RunningNode { http: listen_address(disk, Protocol::Http)?, run })
}

/// Reads the address of a protocol from the `listen.json` in the data directory `disk`.
pub(crate) fn listen_address(disk: &Disk, protocol: Protocol) -> Option<SocketAddr> {
    read_listen_json(disk)?["listeners"][protocol.name()].as_str()?.parse().ok()
}

fn read_listen_json(disk: &Disk) -> Option<serde_json::Value> {
    serde_json::from_slice(&disk.read(LISTEN_JSON, LISTEN_JSON_MAX).ok()?).ok()
}

/// Returns the host names with which clients reach the protocols.
pub(crate) fn host_names(options: &StartArgs) -> Vec<String> {
    let names = options.advertise.iter().filter_map(|advertised| match &advertised.host {
        AdvertisedHost::Name(name) => Some(name.clone()),
        AdvertisedHost::Ip(_) => None,
    });
    names.collect()
}

/// Removes `listen.json` when the node stops.
pub(crate) fn remove_listen_json(disk: &Disk) -> Result<(), runtime::DiskError> {
    remove_if_present(disk, LISTEN_JSON)
}

/// Removes a file, unless it does not exist.
pub(crate) fn remove_if_present(disk: &Disk, name: &str) -> Result<(), runtime::DiskError> {
    match disk.remove(name) {
        Err(runtime::DiskError::NotFound { .. }) => Ok(()),
        other => other,
    }
}

const LISTEN_JSON: &str = "listen.json";
/// Upper bound for the size of `listen.json`, in bytes.
const LISTEN_JSON_MAX: u64 = 4096;
