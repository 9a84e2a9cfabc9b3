//! Warns about IP addresses and ranges that are valid but not in canonical form, so that string
//! comparison fails.

use std::net::IpAddr;

use xebec_model::field::Text;

use crate::address::parse_range;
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
    let path = &field.path;
    let text = field.text();
    let Some(range) = parse_range(text) else { return };
    let canonical = range.trunc().to_string();
    if range != range.trunc() {
        let single = format!("{}/{}", range.addr(), range.max_prefix_len());
        warnings
            .push(format!("{path}: {text:?} means {canonical:?}; for a single address, write {single:?}"));
    } else if canonical != text {
        warnings.push(format!("{path}: {text:?} is usually written {canonical:?}"));
    }
}

fn canonical_address(text: &str) -> Option<String> {
    Some(text.parse::<IpAddr>().ok()?.to_canonical().to_string())
}
