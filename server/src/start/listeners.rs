//! Opens the listeners of a node, and decides which addresses the node advertises.

use std::{
    collections::BTreeSet,
    net::{IpAddr, Ipv4Addr, SocketAddr},
};

use api::NodeDescriptor;
use node::AdvertisedAddresses;
use runtime::net::Listener;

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

/// Lists the protocols, and the further listeners that the options name.
pub(crate) fn all(options: &StartArgs) -> BTreeSet<Protocol> {
    Protocol::all().chain(options.listen.iter().map(|flag| flag.protocol)).collect()
}

/// Fails if the options give a listener two addresses, give two listeners one address, or name a listener only by halves.
fn check_options(options: &StartArgs) -> Result<(), ExitError> {
    let given = Vec::from_iter(options.listen.iter().filter_map(|flag| Some((flag.protocol, flag.address?))));
    for (place, (protocol, address)) in given.iter().enumerate() {
        let name = protocol.name();
        for (other, other_address) in &given[..place] {
            if other == protocol && other_address != address {
                let advice = match protocol.with_name("second") {
                    Ok(_) => format!("give the second listener a name: --listen {name}.NAME={address}"),
                    Err(_) => "remove one".to_owned(),
                };
                return Err(invalid_setting(format!("--listen gives {name} two addresses; {advice}")));
            } else if other != protocol && other_address == address && address.port() != 0 {
                let message =
                    format!("the listeners {} and {name} both have the address {address}", other.name());
                return Err(ExitError::new(ExitReason::Address, message));
            }
        }
        if let Protocol::Named(index, _) = protocol
            && listen_address_of(options, Protocol::Client(*index)).is_none()
        {
            return Err(invalid_setting(format!("{name} is a further listener, but its protocol is off")));
        }
    }
    match options.advertise.iter().find(|flag| !all(options).contains(&flag.protocol)) {
        Some(flag) => Err(invalid_setting(format!(
            "--advertise names {0}, but --listen {0}=IP:PORT is missing",
            flag.protocol.name()
        ))),
        None => Ok(()),
    }
}

/// Opens a listener for every enabled protocol. The listener `node` is opened only if `has_peers` is true.
pub(crate) async fn open_all(options: &StartArgs, has_peers: bool) -> Result<Vec<OpenListener>, ExitError> {
    check_options(options)?;
    let mut open = Vec::new();
    for protocol in all(options) {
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

/// Returns the host names with which clients reach the protocols.
pub(crate) fn host_names(options: &StartArgs) -> Vec<String> {
    let names = options.advertise.iter().filter_map(|advertised| match &advertised.host {
        AdvertisedHost::Name(name) => Some(name.clone()),
        AdvertisedHost::Ip(_) => None,
    });
    names.collect()
}
