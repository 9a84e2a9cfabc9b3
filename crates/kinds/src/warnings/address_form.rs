//! Warns about IP addresses and ranges that are valid but not in canonical form, so that string
//! comparison fails.

use std::net::IpAddr;

use xebec_model::field::Text;

use crate::field_ref::FieldRef;

/// Warns about an address that is not in canonical form.
pub(super) fn check_address(field: &FieldRef<'_, Text>, warnings: &mut Vec<String>) {
    let text = field.text();
    if let Some(canonical) = canonical_address(text).filter(|canonical| canonical != text) {
        warnings.push(format!("{}: {text:?} is usually written {canonical:?}", field.path));
    }
}

/// Warns about a range that is not in canonical form, or that has bits after its prefix.
pub(super) fn check_range(field: &FieldRef<'_, Text>, warnings: &mut Vec<String>) {
    let text = field.text();
    let Some((address, length)) = parse_cidr(text) else { return };
    let first = first_address(address, length);
    if first == address {
        let canonical = format!("{first}/{length}");
        if canonical != text {
            warnings.push(format!("{}: {text:?} is usually written {canonical:?}", field.path));
        }
        return;
    }
    let address_bits = if address.is_ipv4() { 32 } else { 128 };
    warnings.push(format!(
        "{}: {text:?} means {:?}; for a single address, write {:?}",
        field.path,
        format!("{first}/{length}"),
        format!("{address}/{address_bits}")
    ));
}

fn canonical_address(text: &str) -> Option<String> {
    Some(text.parse::<IpAddr>().ok()?.to_canonical().to_string())
}

fn parse_cidr(text: &str) -> Option<(IpAddr, u32)> {
    let (address, length) = text.split_once('/')?;
    let (address, length): (IpAddr, u32) = (address.parse().ok()?, length.parse().ok()?);
    (length <= if address.is_ipv4() { 32 } else { 128 }).then_some((address, length))
}

/// The first address of a network.
fn first_address(address: IpAddr, length: u32) -> IpAddr {
    match address {
        IpAddr::V4(v4) => {
            let mask = u32::MAX.checked_shl(32 - length).unwrap_or_default();
            IpAddr::V4((v4.to_bits() & mask).into())
        }
        IpAddr::V6(v6) => {
            let mask = u128::MAX.checked_shl(128 - length).unwrap_or_default();
            IpAddr::V6((v6.to_bits() & mask).into())
        }
    }
}
