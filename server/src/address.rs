//! Parses the addresses that users give on the command line.

use std::{
    fmt,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    str::FromStr,
};

use crate::protocols::Protocol;

/// Address of a node: a host name or IP address, and the port of a listener. The default is the standard port of the
/// listener `node`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PeerAddress {
    host: String,
    port: u16,
}

impl PeerAddress {
    /// Parses the address of a listener `http`.
    pub(crate) fn of_http(text: &str) -> Result<PeerAddress, String> {
        PeerAddress::parse(text, Protocol::Http.standard_port())
    }

    /// Returns the host name or IP address.
    pub(crate) fn host(&self) -> &str {
        &self.host
    }

    /// Resolves the host name. One name may have the addresses of several nodes.
    pub(crate) async fn resolve(&self) -> std::io::Result<Vec<SocketAddr>> {
        runtime::net::resolve(&self.host, self.port).await
    }

    fn parse(text: &str, standard: u16) -> Result<PeerAddress, String> {
        if let Ok(ip) = text.trim_matches(['[', ']']).parse::<IpAddr>() {
            return Ok(PeerAddress { host: ip.to_string(), port: standard });
        }
        let (host, port) = match text.rsplit_once(':') {
            Some((host, port)) => (host, port.parse().map_err(|_| format!("{port:?} is not a port number"))?),
            None => (text, standard),
        };
        let host = host.trim_matches(['[', ']']);
        if host.is_empty() || (host.contains(':') && host.parse::<IpAddr>().is_err()) {
            return Err(format!("{text:?} is not a host and a port, such as store-1:7071"));
        }
        Ok(PeerAddress { host: host.to_owned(), port })
    }
}

impl From<SocketAddr> for PeerAddress {
    fn from(address: SocketAddr) -> PeerAddress {
        PeerAddress { host: address.ip().to_string(), port: address.port() }
    }
}

impl FromStr for PeerAddress {
    type Err = String;

    fn from_str(text: &str) -> Result<PeerAddress, String> {
        PeerAddress::parse(text, Protocol::Node.standard_port())
    }
}

impl fmt::Display for PeerAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.host.contains(':') {
            true => write!(f, "[{}]:{}", self.host, self.port),
            false => write!(f, "{}:{}", self.host, self.port),
        }
    }
}

/// Value of `--listen` or `--advertise`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum AddressOption<T> {
    One(T),
    /// `all=…`, with an address for each protocol to which it applies.
    All(Vec<T>),
}

impl<T> AddressOption<T> {
    /// Returns the address if the option names its protocol.
    pub(crate) fn named(&self) -> Option<&T> {
        match self {
            AddressOption::One(address) => Some(address),
            AddressOption::All(_) => None,
        }
    }

    /// Returns the addresses, highest precedence first. A named protocol overrides `all`, and a later option an earlier one.
    pub(crate) fn by_precedence(options: &[AddressOption<T>]) -> impl Iterator<Item = &T> {
        let for_all = options.iter().rev().flat_map(|option| match option {
            AddressOption::One(_) => &[][..],
            AddressOption::All(addresses) => addresses,
        });
        options.iter().rev().filter_map(AddressOption::named).chain(for_all)
    }
}

impl FromStr for AddressOption<ListenAddress> {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let Some(address) = text.strip_prefix("all=") else { return text.parse().map(AddressOption::One) };
        let addresses = Protocol::all().map(|protocol| ListenAddress::parse(protocol, address));
        addresses.collect::<Result<_, _>>().map(AddressOption::All)
    }
}

impl FromStr for AddressOption<AdvertisedAddress> {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let Some(address) = text.strip_prefix("all=") else { return text.parse().map(AddressOption::One) };
        let PeerAddress { host, port: 0 } = PeerAddress::parse(address, 0)? else {
            return Err("`all` takes a host without a port".to_owned());
        };
        let host = AdvertisedHost::parse(host)?;
        let protocols = Protocol::all().filter(|protocol| host.suits(*protocol));
        let addresses = protocols.map(|protocol| AdvertisedAddress { protocol, host: host.clone(), port: 0 });
        Ok(AddressOption::All(addresses.collect()))
    }
}

/// Address of a protocol, written as `PROTOCOL=IP[:PORT]` or `PROTOCOL=off`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ListenAddress {
    pub(crate) protocol: Protocol,
    /// `None` if the protocol is disabled.
    pub(crate) address: Option<SocketAddr>,
}

impl ListenAddress {
    fn parse(protocol: Protocol, address: &str) -> Result<ListenAddress, String> {
        let address = match address.trim_matches(['[', ']']).parse() {
            Ok(ip) => Some(SocketAddr::new(ip, protocol.standard_port())),
            Err(_) if address == "off" => None,
            Err(_) => Some(parse_ip_and_port(address)?),
        };
        Ok(ListenAddress { protocol, address })
    }
}

impl FromStr for ListenAddress {
    type Err = String;

    fn from_str(text: &str) -> Result<ListenAddress, String> {
        let (protocol, address) = Protocol::parse_with_address(text)?;
        ListenAddress::parse(protocol, address)
    }
}

/// Address at which clients or other nodes reach a protocol, written as `PROTOCOL=HOST[:PORT]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct AdvertisedAddress {
    pub(crate) protocol: Protocol,
    pub(crate) host: AdvertisedHost,
    /// Port 0 stands for the port on which the protocol listens.
    pub(crate) port: u16,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum AdvertisedHost {
    Ip(IpAddr),
    /// Only for protocols over HTTP.
    Name(String),
}

impl AdvertisedHost {
    fn parse(host: String) -> Result<AdvertisedHost, String> {
        let is_valid = |c: char| c.is_ascii_alphanumeric() || "-._".contains(c);
        match host.parse() {
            Ok(ip) => Ok(AdvertisedHost::Ip(ip)),
            Err(_) if host == "localhost" => Ok(AdvertisedHost::Ip(Ipv4Addr::LOCALHOST.into())),
            Err(_) if host.len() <= 253 && host.chars().all(is_valid) => Ok(AdvertisedHost::Name(host)),
            Err(_) => Err(format!("{host:?} is not a host name")),
        }
    }

    fn suits(&self, protocol: Protocol) -> bool {
        matches!(self, AdvertisedHost::Ip(_)) || protocol.sends_urls()
    }
}

impl FromStr for AdvertisedAddress {
    type Err = String;

    fn from_str(text: &str) -> Result<AdvertisedAddress, String> {
        let (protocol, address) = Protocol::parse_with_address(text)?;
        let PeerAddress { host, port } = PeerAddress::parse(address, protocol.standard_port())?;
        let host = AdvertisedHost::parse(host)?;
        if !host.suits(protocol) {
            return Err(format!("{} needs an IP address, not a host name", protocol.name()));
        }
        Ok(AdvertisedAddress { protocol, host, port })
    }
}

/// Returns the address at which programs on this machine reach a listener.
pub(crate) fn from_this_machine(listening: SocketAddr) -> SocketAddr {
    if listening.ip().is_unspecified() { (Ipv4Addr::LOCALHOST, listening.port()).into() } else { listening }
}

pub(crate) fn parse_ip_and_port(text: &str) -> Result<SocketAddr, String> {
    let address = text.replace("localhost:", "127.0.0.1:").parse();
    address.map_err(|_| format!("{text:?} is not an IP address and a port, such as 127.0.0.1:9042"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn node_addresses_are_parsed_and_invalid_ones_are_rejected() {
        for (text, shown) in [
            ("10.0.0.1", "10.0.0.1:7071"),
            ("10.0.0.1:71", "10.0.0.1:71"),
            ("store-1", "store-1:7071"),
            ("store-1.store:71", "store-1.store:71"),
            ("::1", "[::1]:7071"),
            ("[::1]:71", "[::1]:71"),
        ] {
            assert_eq!(text.parse::<PeerAddress>().map(|address| address.to_string()), Ok(shown.to_owned()));
        }
        for wrong in ["", ":71", "store-1:http", "a:b:71"] {
            assert!(wrong.parse::<PeerAddress>().is_err(), "{wrong}");
        }
    }

    #[test]
    fn listen_addresses_are_parsed_and_invalid_ones_are_rejected() {
        let read: ListenAddress = "cql=127.0.0.1:0".parse().expect("an address");
        assert_eq!(
            read,
            ListenAddress {
                protocol: Protocol::of(&cql::PROTOCOL),
                address: Some(([127, 0, 0, 1], 0).into())
            }
        );
        assert_eq!("http=off".parse(), Ok(ListenAddress { protocol: Protocol::Http, address: None }));
        for wrong in ["cql", "gopher=off", "cql=9042", "cql=example.org:9042"] {
            assert!(wrong.parse::<ListenAddress>().is_err(), "{wrong}");
        }
    }

    #[test]
    fn only_protocols_over_http_are_advertised_with_a_host_name() {
        let parse = |text: &str| text.parse::<AdvertisedAddress>().map(|read| (read.host, read.port));
        let name = || AdvertisedHost::Name("db1.example.com".to_owned());
        assert_eq!(parse("etcd=db1.example.com:23"), Ok((name(), 23)));
        assert_eq!(parse("etcd=db1.example.com"), Ok((name(), 2379)));
        assert_eq!(parse("http=db1.example.com"), Ok((name(), 7070)));
        assert_eq!(parse("etcd=[::1]:0"), Ok((AdvertisedHost::Ip([0, 0, 0, 0, 0, 0, 0, 1].into()), 0)));
        for wrong in ["cql=db1.example.com:9042", "etcd=db1/x:23", "etcd=a:b:23", "etcd=:23", "db1:23"] {
            assert!(parse(wrong).is_err(), "{wrong}");
        }
    }
}
