//! Opens the listeners of a node, and decides which addresses the node advertises.

use std::{
    collections::BTreeSet,
    io::ErrorKind,
    net::{IpAddr, Ipv4Addr, SocketAddr},
};

use api::NodeDescriptor;
use node::AdvertisedAddresses;
use runtime::net::Listener;

use super::args::StartArgs;
use crate::{
    address::{AddressOption, AdvertisedAddress, AdvertisedHost, ListenAddress},
    exit::{ExitError, ExitReason, invalid_setting},
    protocols::Protocol,
};

pub(crate) struct OpenListener {
    pub(crate) protocol: Protocol,
    pub(crate) listener: Listener,
    pub(crate) address: SocketAddr,
    /// Address at which clients reach the protocol. If they use a host name, this is the address of the listener.
    pub(super) advertised: SocketAddr,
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
    !options.in_memory && listen_address_of(options, Protocol::Node).is_some()
}

/// Lists the protocols, and the further listeners that the options name.
pub(crate) fn all(options: &StartArgs) -> BTreeSet<Protocol> {
    Protocol::all().chain(named(options).map(|flag| flag.protocol)).collect()
}

/// Fails if the options give a listener two addresses, give two listeners one address, or name a listener only by halves.
fn check_options(options: &StartArgs) -> Result<(), ExitError> {
    let given = Vec::from_iter(named(options).filter_map(|flag| Some((flag.protocol, flag.address?))));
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
    match AddressOption::by_precedence(&options.advertise).find(|flag| !all(options).contains(&flag.protocol))
    {
        Some(flag) => Err(invalid_setting(format!(
            "--advertise names {0}, but --listen {0}=IP:PORT is missing",
            flag.protocol.name()
        ))),
        None => Ok(()),
    }
}

/// Opens a listener for every enabled protocol.
///
/// Leaves out a protocol whose default port is in use, because a laptop often runs one of the originals. Fails if no
/// client protocol remains. `node` takes a free port instead, because a member of a cluster cannot work without it.
pub(crate) async fn open_all(options: &StartArgs) -> Result<Vec<OpenListener>, ExitError> {
    check_options(options)?;
    let (mut open, mut first_in_use) = (Vec::new(), None);
    for protocol in all(options) {
        let Some(address) = listen_address_of(options, protocol) else { continue };
        if protocol == Protocol::Node && options.in_memory {
            if named(options).any(|flag| flag.protocol == protocol) {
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
        let listener = match runtime::net::listen(address).await {
            Err(error) if error.kind() != ErrorKind::AddrInUse || is_mentioned(options, protocol) => {
                Err(error)
            }
            Err(_) if protocol == Protocol::Node => runtime::net::listen((address.ip(), 0).into()).await,
            Err(error) => {
                first_in_use.get_or_insert(failed(error));
                continue;
            }
            opened => opened,
        };
        let listener = listener.map_err(failed)?;
        let address = listener.local_addr().map_err(failed)?;
        let (advertised, host_name) = advertised(options, protocol, address)?;
        open.push(OpenListener { protocol, listener, address, advertised, host_name });
    }
    let serves_clients = open.iter().any(|open| open.protocol.client_index().is_some());
    first_in_use.filter(|_| !serves_clients).map_or(Ok(open), Err)
}

/// Returns the protocols that [`open_all`] has left out, because their default ports are in use.
pub(crate) fn left_out(options: &StartArgs, open: &[(Protocol, SocketAddr)]) -> Vec<Protocol> {
    let is_enabled =
        |protocol: &Protocol| *protocol != Protocol::Node && listen_address_of(options, *protocol).is_some();
    let is_closed = |protocol: &Protocol| open.iter().all(|(open, _)| open != protocol);
    Protocol::all().filter(is_enabled).filter(is_closed).collect()
}

/// Returns true if an option gives an address to the protocol or to one of its further listeners.
fn is_mentioned(options: &StartArgs, protocol: Protocol) -> bool {
    let listening = AddressOption::by_precedence(&options.listen).map(|flag| flag.protocol);
    let advertised = AddressOption::by_precedence(&options.advertise).map(|flag| flag.protocol);
    listening.chain(advertised).any(|other| {
        other == protocol || matches!(other, Protocol::Named(index, _) if protocol == Protocol::Client(index))
    })
}

/// Returns the address on which a protocol listens, or `None` if the protocol is disabled.
pub(crate) fn listen_address_of(options: &StartArgs, protocol: Protocol) -> Option<SocketAddr> {
    let standard = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), protocol.standard_port());
    let given = AddressOption::by_precedence(&options.listen).find(|flag| flag.protocol == protocol);
    given.map_or(Some(standard), |flag| flag.address)
}

/// Returns the options `--listen` that name a protocol.
fn named(options: &StartArgs) -> impl Iterator<Item = &ListenAddress> {
    options.listen.iter().filter_map(AddressOption::named)
}

/// Returns the address and the host name at which clients reach a protocol.
fn advertised(
    options: &StartArgs,
    protocol: Protocol,
    listening: SocketAddr,
) -> Result<(SocketAddr, Option<String>), ExitError> {
    match AddressOption::by_precedence(&options.advertise).find(|flag| flag.protocol == protocol) {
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
                 --advertise {0}=IP:PORT or --advertise all=IP",
                protocol.name()
            ),
        )),
        None => Ok((listening, None)),
    }
}

/// Returns the host names with which clients reach the protocols.
pub(crate) fn host_names(options: &StartArgs) -> Vec<String> {
    let names =
        AddressOption::by_precedence(&options.advertise).filter_map(|advertised| match &advertised.host {
            AdvertisedHost::Name(name) => Some(name.clone()),
            AdvertisedHost::Ip(_) => None,
        });
    Vec::from_iter(BTreeSet::from_iter(names))
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    fn parse(arguments: &str) -> Result<StartArgs, clap::Error> {
        StartArgs::try_parse_from(["start"].into_iter().chain(arguments.split(' ')))
    }

    #[test]
    fn all_applies_to_the_protocols_that_no_option_names() {
        for (arguments, http, node) in [
            ("--listen all=10.0.0.1", "10.0.0.1:7070", "10.0.0.1:7071"),
            ("--listen node=off --listen all=[::1]:0", "[::1]:0", "off"),
            ("--listen all=10.0.0.1 --listen all=off --listen node=::1", "off", "[::1]:7071"),
        ] {
            let options = parse(arguments).expect(arguments);
            assert!(check_options(&options).is_ok(), "{arguments}");
            let addresses = [Protocol::Http, Protocol::Node].map(|own| listen_address_of(&options, own));
            assert_eq!(addresses, [http, node].map(|text| text.parse().ok()), "{arguments}");
        }
        for wrong in ["--listen all=db1", "--advertise all=db1:80", "--advertise all=a/b"] {
            assert!(parse(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_host_name_for_all_applies_to_the_protocols_that_can_use_it() {
        let options =
            parse("--advertise all=10.0.0.1 --advertise all=db --advertise all=db1").expect("valid");
        let listening = SocketAddr::from(([0, 0, 0, 0], 5));
        let of = |protocol| advertised(&options, protocol, listening).expect("an address");
        assert_eq!(of(Protocol::Node), (([10, 0, 0, 1], 5).into(), None));
        assert_eq!(of(Protocol::Http), (listening, Some("db1".to_owned())));
        assert_eq!(host_names(&options), ["db", "db1"]);
    }
}
