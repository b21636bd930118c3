//! Reads ranges of IP addresses such as `10.0.0.0/8`.

use std::net::IpAddr;

/// A range of IPv4 or IPv6 addresses with a common prefix (CIDR).
#[derive(Debug)]
pub(super) struct Network {
    address: IpAddr,
    /// Number of bits after the prefix.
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
        // Reject IPv4-mapped IPv6 addresses.
        // `contains` converts clients' addresses to IPv4, so these never match.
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

    /// Returns whether Amazon treats the range as private: a prefix of at least 8 bits, or 32 with IPv6.
    pub(super) fn is_narrow(&self) -> bool {
        self.free_bits <= if self.address.is_ipv4() { 24 } else { 96 }
    }
}
