//! Parses IP addresses and ranges, and checks the addresses of endpoints and Services.

use std::net::IpAddr;

use ipnet::IpNet;
use xebec_apimachinery::name::RuleResult;

/// Any IP address.
///
/// # Errors
/// The text is not an IP address.
pub(crate) fn ip_address(text: &str) -> RuleResult {
    parse(text).map(|_| ())
}

pub(crate) fn parse(text: &str) -> Result<IpAddr, String> {
    text.parse().map_err(|_| "must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)".to_owned())
}

/// Parses a range such as `10.0.0.0/8`. Its address may have bits set beyond the prefix.
pub(crate) fn parse_range(text: &str) -> Option<IpNet> {
    // The parser of `IpNet` accepts other spellings than that of `IpAddr`.
    let (address, length) = text.split_once('/')?;
    IpNet::new(address.parse().ok()?, length.parse().ok()?).ok()
}

/// A range in its one unambiguous spelling.
///
/// # Errors
/// What is wrong with the text.
pub(crate) fn network(text: &str) -> RuleResult {
    let range = if text.contains('+') { None } else { parse_range(text) };
    let range = range.ok_or("must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)")?;
    if range != range.trunc() {
        return Err(format!("must not have bits set beyond the prefix length: write {}", range.trunc()));
    }
    Ok(())
}

/// An address that means the same machine everywhere: not unspecified, loopback or link-local.
/// Otherwise an EndpointSlice could expose services that listen on a node's loopback.
///
/// # Errors
/// Why the address is not allowed.
pub(crate) fn non_special(text: &str) -> RuleResult {
    let address = parse(text)?;
    let link_local = match address {
        IpAddr::V4(v4) => v4.is_link_local() || v4.octets()[..3] == [224, 0, 0],
        IpAddr::V6(v6) => v6.is_unicast_link_local() || v6.segments()[0] == 0xff02,
    };
    if address.is_unspecified() {
        Err(format!("may not be unspecified ({address})"))
    } else if address.is_loopback() {
        Err("may not be in the loopback range (127.0.0.0/8, ::1/128)".to_owned())
    } else if link_local {
        Err("may not be in the link-local range (169.254.0.0/16, 224.0.0.0/24, fe80::/10, ff02::/10)"
            .to_owned())
    } else {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn node_local_addresses_are_rejected() {
        for good in ["10.42.0.7", "2001:db8::1", "192.0.2.1"] {
            assert_eq!(non_special(good), Ok(()), "{good}");
        }
        for bad in [
            "",
            "a",
            "0.0.0.0",
            "::",
            "127.0.0.1",
            "::1",
            "169.254.169.254",
            "fe80::1",
            "224.0.0.1",
            "ff02::1",
        ] {
            assert!(non_special(bad).is_err(), "{bad}");
        }
    }
}
