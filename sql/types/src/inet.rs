//! Values of the types `inet` and `cidr`: an address, with the length of its network's prefix. A `cidr` has no bits after that.

use std::{
    fmt,
    net::{IpAddr, Ipv4Addr, Ipv6Addr},
};

use crate::{Datum, SqlError, SqlResult, SqlState};

/// The codes of IPv4 and IPv6 in the binary format.
const FAMILIES: [u8; 2] = [2, 3];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Inet {
    pub address: IpAddr,
    /// Number of bits that name the network.
    prefix_bits: u8,
}

fn address_of(octets: &[u8]) -> Option<IpAddr> {
    <[u8; 4]>::try_from(octets)
        .map(IpAddr::from)
        .or_else(|_| <[u8; 16]>::try_from(octets).map(IpAddr::from))
        .ok()
}

fn parse_decimal(digits: &str) -> Option<u8> {
    digits.parse().ok().filter(|_| !digits.starts_with('+'))
}

impl Inet {
    /// Returns `None` if the prefix is longer than the address. Without a prefix, the whole address is the network.
    pub fn new(address: IpAddr, prefix_bits: Option<u8>) -> Option<Inet> {
        let bits = if address.is_ipv4() { 32 } else { 128 };
        Some(Inet { address, prefix_bits: prefix_bits.unwrap_or(bits) })
            .filter(|inet| inet.prefix_bits <= bits)
    }

    pub fn prefix_bits(self) -> u8 {
        self.prefix_bits
    }

    fn octets(self) -> Vec<u8> {
        match self.address {
            IpAddr::V4(address) => address.octets().into(),
            IpAddr::V6(address) => address.octets().into(),
        }
    }

    /// Returns the octets of the address with only its first `bits`.
    fn network(self, bits: u8) -> Vec<u8> {
        let mask = |place: usize| (0xff00_u16 >> usize::from(bits).saturating_sub(8 * place).min(8)) as u8;
        self.octets().iter().enumerate().map(|(place, octet)| octet & mask(place)).collect()
    }

    /// Returns the network address, in which the host bits are zero.
    pub fn to_network(self) -> Inet {
        Inet { address: address_of(&self.network(self.prefix_bits)).unwrap_or(self.address), ..self }
    }

    /// Returns whether the network of `other` is this one or a part of it.
    pub fn contains(self, other: Inet) -> bool {
        self.prefix_bits <= other.prefix_bits
            && self.network(self.prefix_bits) == other.network(self.prefix_bits)
    }

    /// Returns bytes that have the order of the values: the address's length, the network, the prefix's length and the
    /// address. This format is on disk.
    pub fn to_datum(self) -> Datum {
        let octets = self.octets();
        Datum::bytes(
            [&[octets.len() as u8][..], &self.network(self.prefix_bits), &[self.prefix_bits], &octets]
                .concat(),
        )
    }

    pub fn from_datum(datum: &Datum) -> Option<Inet> {
        let Datum::Bytes(bytes) = datum else { return None };
        let (prefix_bits, octets) = bytes.get(1 + usize::from(*bytes.first()?)..)?.split_first()?;
        Inet::new(address_of(octets)?, Some(*prefix_bits))
    }

    /// Reads `address[/bits]`. An address of IPv4 may lack the octets after its prefix.
    pub(crate) fn parse(text: &str) -> SqlResult<Inet> {
        let parse = || {
            let (address, bits) = match text.split_once('/') {
                Some((address, bits)) => (address, Some(parse_decimal(bits)?)),
                None => (text, None),
            };
            if address.contains(':') {
                return Inet::new(address.parse::<Ipv6Addr>().ok()?.into(), bits);
            }
            let mut octets: Vec<u8> = address.split('.').take(5).map(parse_decimal).collect::<Option<_>>()?;
            if octets.len() > 4 || octets.len() < usize::from(bits.unwrap_or(32) / 8) {
                return None;
            }
            octets.resize(4, 0);
            Inet::new(address_of(&octets)?, bits)
        };
        parse().ok_or_else(|| {
            SqlError::new(
                SqlState::INVALID_TEXT_REPRESENTATION,
                format!("invalid input syntax for type inet: \"{text}\""),
            )
        })
    }

    /// Reads a `cidr`. A network of IPv4 may lack its last octets, and its class gives the prefix if none is written.
    pub(crate) fn parse_network(text: &str) -> SqlResult<Inet> {
        let (address, bits) =
            text.split_once('/').map_or((text, None), |(address, bits)| (address, Some(bits)));
        let complete = if address.contains(':') {
            text.to_owned()
        } else {
            let octets = address.split('.').take(5).count();
            let of_class = match address.split('.').next().and_then(parse_decimal).unwrap_or(0) {
                ..128 | 224..240 => 8,
                128..192 => 16,
                192..224 => 24,
                240.. => 32,
            };
            let implied = if address == "224" { 4 } else { of_class.max(8 * octets) }.to_string();
            format!("{address}{}/{}", ".0".repeat(4_usize.saturating_sub(octets)), bits.unwrap_or(&implied))
        };
        let network = Inet::parse(&complete).map_err(|_| SqlError::invalid_text("cidr", text))?;
        if network.to_network() != network {
            return Err(SqlError::new(
                SqlState::INVALID_TEXT_REPRESENTATION,
                format!("invalid cidr value: \"{text}\""),
            )
            .with_detail("Value has bits set to right of mask."));
        }
        Ok(network)
    }

    pub(crate) fn parse_binary(bytes: &[u8]) -> Option<Inet> {
        let ([family, prefix_bits, _, length], octets) = bytes.split_first_chunk()?;
        let address = address_of(octets).filter(|_| usize::from(*length) == octets.len())?;
        Inet::new(address, Some(*prefix_bits)).filter(|_| *family == FAMILIES[usize::from(address.is_ipv6())])
    }

    pub(crate) fn write_binary(self, is_cidr: bool, out: &mut Vec<u8>) {
        let octets = self.octets();
        out.extend([
            FAMILIES[usize::from(self.address.is_ipv6())],
            self.prefix_bits,
            is_cidr.into(),
            octets.len() as u8,
        ]);
        out.extend(octets);
    }

    /// Spells the address alone. PostgreSQL ends one with 96 leading zeros in the form of IPv4.
    pub fn host(self) -> String {
        match self.address {
            IpAddr::V6(address) if (96..112).contains(&address.to_bits().leading_zeros()) => {
                format!("::{}", Ipv4Addr::from_bits(address.to_bits() as u32))
            }
            address => address.to_string(),
        }
    }

    /// Spells the value as a cast to text does, which always has the prefix.
    pub fn with_prefix(self) -> String {
        format!("{}/{}", self.host(), self.prefix_bits)
    }
}

impl fmt::Display for Inet {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let is_host = Inet::new(self.address, None) == Some(*self);
        formatter.write_str(&if is_host { self.host() } else { self.with_prefix() })
    }
}
