//! The string formats that Kubernetes checks; it ignores all others. In doubt, a check accepts.

use std::net::Ipv6Addr;

use xebec_apimachinery::name;
use xebec_cel::string_formats;

pub(super) type FormatCheck = fn(&str) -> bool;

pub(super) fn find(format: &str) -> Option<FormatCheck> {
    Some(match format.replace('-', "").as_str() {
        "byte" => |text| string_formats::parse_bytes(text).is_some(),
        "date" => |text| string_formats::parse_date(text).is_some(),
        "datetime" => |text| string_formats::parse_date_time(text).is_some(),
        "duration" => |text| string_formats::parse_duration(text).is_some(),
        "k8sshortname" => |text| name::dns_label(text).is_ok(),
        "k8slongname" => |text| name::dns_subdomain(text).is_ok(),
        "ipv4" => |text| is_ipv4(text) || text.contains('.') && is_ipv6(text),
        "ipv6" => is_ipv6,
        "cidr" => is_cidr,
        "mac" => is_mac,
        "hostname" => is_hostname,
        "uri" => string_formats::is_uri,
        "email" => {
            |text| text.rsplit_once('@').is_some_and(|(user, host)| !user.is_empty() && !host.is_empty())
        }
        "uuid" => |text| uuid_version(text).is_some(),
        "uuid3" => |text| uuid_version(text) == Some(b'3'),
        "uuid4" => |text| uuid_version(text) == Some(b'4'),
        "uuid5" => |text| uuid_version(text) == Some(b'5'),
        "bsonobjectid" => |text| is_hex(text, &[24]),
        "hexcolor" => |text| is_hex(text.strip_prefix('#').unwrap_or(text), &[3, 6]),
        "rgbcolor" => is_rgb_color,
        "isbn" => |text| is_isbn10(text) || is_isbn13(text),
        "isbn10" => is_isbn10,
        "isbn13" => is_isbn13,
        "creditcard" => is_credit_card,
        "ssn" => |text| text.len() == 11 && digits(text).len() == 9,
        _ => return None,
    })
}

fn is_hex(text: &str, lengths: &[usize]) -> bool {
    lengths.contains(&text.len()) && text.bytes().all(|digit| digit.is_ascii_hexdigit())
}

fn parse_octet(text: &str) -> Option<u8> {
    if text.starts_with('+') { None } else { text.parse().ok() }
}

/// Unlike the standard library, Kubernetes allows leading zeros.
fn is_ipv4(text: &str) -> bool {
    text.split('.').count() == 4 && text.split('.').all(|part| parse_octet(part).is_some())
}

fn is_ipv6(text: &str) -> bool {
    text.parse::<Ipv6Addr>().is_ok()
}

fn is_cidr(text: &str) -> bool {
    let Some((address, bits)) = text.split_once('/') else { return false };
    parse_octet(bits).is_some_and(|bits| bits <= 32 && is_ipv4(address) || bits <= 128 && is_ipv6(address))
}

fn is_mac(text: &str) -> bool {
    let is_grouped = |separator: char, width: usize| text.split(separator).all(|group| group.len() == width);
    let bare = text.replace([':', '-', '.'], "");
    is_hex(&bare, &[12, 16, 40])
        && (bare == text || is_grouped(':', 2) || is_grouped('-', 2) || is_grouped('.', 4))
}

fn is_hostname(text: &str) -> bool {
    let is_allowed = |c: char| c.is_alphanumeric() || !c.is_ascii() || "-$+<=>^`|~".contains(c);
    let is_label = |label: &str| {
        (1..=63).contains(&label.len()) && !label.starts_with('-') && label.chars().all(is_allowed)
    };
    text.len() <= 255 && text.split('.').all(is_label)
}

fn uuid_version(text: &str) -> Option<u8> {
    let bare = text.replace('-', "");
    (text.len() <= 36 && is_hex(&bare, &[32])).then(|| bare.as_bytes()[12])
}

fn is_rgb_color(text: &str) -> bool {
    let Some(parts) = text.strip_prefix("rgb(").and_then(|rest| rest.strip_suffix(')')) else { return false };
    parts.split(',').count() == 3 && parts.split(',').all(|part| parse_octet(part.trim()).is_some())
}

fn digits(text: &str) -> Vec<u32> {
    text.chars().filter_map(|digit| digit.to_digit(10)).collect()
}

fn weighted_sum(digits: &[u32], weights: impl Iterator<Item = u32>) -> u32 {
    digits.iter().zip(weights).map(|(digit, weight)| digit * weight).sum()
}

fn is_isbn10(text: &str) -> bool {
    let mut digits = digits(text);
    digits.extend(text.trim_end().ends_with('X').then_some(10));
    digits.len() == 10 && weighted_sum(&digits, 1..).is_multiple_of(11)
}

fn is_isbn13(text: &str) -> bool {
    let digits = digits(text);
    digits.len() == 13 && weighted_sum(&digits, [1, 3].into_iter().cycle()).is_multiple_of(10)
}

/// Luhn's check.
fn is_credit_card(text: &str) -> bool {
    let digits = digits(text);
    let products = digits.iter().rev().zip([1, 2].into_iter().cycle()).map(|(digit, weight)| digit * weight);
    (13..=19).contains(&digits.len())
        && products.map(|product| product / 10 + product % 10).sum::<u32>().is_multiple_of(10)
}

#[cfg(test)]
mod tests {
    #[test]
    fn formats_tell_valid_from_invalid() {
        for (format, valid, invalid) in [
            ("byte", "YQ==", "YQ"),
            ("date", "2024-02-29", "2023-02-29"),
            ("date-time", "2024-02-29t10:00:00.1234567891+01:00", "2024-02-29T10:00:00"),
            ("duration", "3 weeks", "3"),
            ("k8s-short-name", "a-b", "a.b"),
            ("ipv4", "010.0.0.1", "10.0.0.256"),
            ("ipv6", "::1", "10.0.0.1"),
            ("cidr", "fd00::/64", "10.0.0.0/33"),
            ("mac", "00:1a:2b:3c:4d:5e", "00:1a:2b:3c:4d"),
            ("hostname", "Example.com", "a..b"),
            ("uri", "oci://host/a", "host/a"),
            ("email", "a@example.com", "a@"),
            ("uuid4", "123e4567-e89b-42d3-a456-426614174000", "123e4567-e89b-12d3-a456-426614174000"),
            ("hexcolor", "#fa0", "#fa"),
            ("rgbcolor", "rgb(0, 1, 255)", "rgb(0, 1)"),
            ("isbn", "0-8044-2957-X", "0-8044-2957-1"),
            ("isbn13", "978-0321751041", "978-0321751042"),
            ("creditcard", "4111 1111 1111 1111", "4111 1111 1111 1112"),
        ] {
            let is_valid = super::find(format).expect("known");
            assert_eq!((is_valid(valid), is_valid(invalid)), (true, false), "{format}");
        }
    }
}
