//! The IP family of an address. Each EndpointSlice has addresses of one family only.

use std::net::IpAddr;

use xebec_model::AddressType;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum IpFamily {
    V4,
    V6,
}

impl IpFamily {
    pub(super) fn parse(name: &str) -> Option<Self> {
        [Self::V4, Self::V6].into_iter().find(|family| family.as_str() == name)
    }

    /// `None` if the text is no IP address.
    pub(super) fn from_address(address: &str) -> Option<Self> {
        Some(if address.parse::<IpAddr>().ok()?.is_ipv4() { Self::V4 } else { Self::V6 })
    }

    pub(super) fn as_str(self) -> &'static str {
        self.address_type().as_str()
    }

    pub(super) fn address_type(self) -> AddressType {
        match self {
            Self::V4 => AddressType::IPv4,
            Self::V6 => AddressType::IPv6,
        }
    }
}
