//! Reads ranges of IP addresses such as `10.0.0.0/8`.

use std::net::IpAddr;

/// The addresses of one version of IP that begin with the same bits.
#[derive(Debug)]
pub(super) struct Network {
    address: IpAddr,
    /// Number of the last bits, which may differ.
    free_bits: u32,
}

impl Network {
    /// Reads `ADDRESS` or `ADDRESS/BITS`.
    pub(super) fn parse(text: &str) -> Option<Network> {
        let (address, bits) =
            text.split_once('/').map_or((text, None), |(address, bits)| (address, Some(bits)));
        let address: IpAddr = address.parse().ok()?;
        let all_bits: u32 = if address.is_ipv4() { 32 } else { 128 };
        let free_bits = bits.map_or(Some(0), |bits| all_bits.checked_sub(bits.parse().ok()?))?;
        // `contains` reads such an address of a client as one of IPv4, so it would never match.
        (address.to_canonical() == address).then_some(Network { address, free_bits })
    }

    pub(super) fn contains(&self, address: IpAddr) -> bool {
        let different = match (self.address, address.to_canonical()) {
            (IpAddr::V4(own), IpAddr::V4(other)) => (own.to_bits() ^ other.to_bits()).into(),
            (IpAddr::V6(own), IpAddr::V6(other)) => own.to_bits() ^ other.to_bits(),
            _ => return false,
        };
        different.unbounded_shr(self.free_bits) == 0
    }

    /// Returns whether Amazon takes the network for private: it has a prefix of at least 8 bits, or 32 with IPv6.
    pub(super) fn is_narrow(&self) -> bool {
        self.free_bits <= if self.address.is_ipv4() { 24 } else { 96 }
    }
}
