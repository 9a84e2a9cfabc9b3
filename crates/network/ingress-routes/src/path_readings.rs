//! The paths that endpoints may take a request's path for.
//!
//! The ingress forwards a path as it was sent, and servers disagree about what it means: Tomcat drops `;x`, Node
//! reads `\` as `/`, and many routers do not resolve `..`. An endpoint may also be a chain of such servers. So the
//! readings are all that any sequence of their steps gives, and a restriction applies if it covers one of them.

use std::collections::BTreeSet;

use http::StatusCode;

use crate::ErrorReason;
use crate::path_normalization::{decode_once, decode_unreserved, normalize_path};

/// What some server does to a path.
const STEPS: [fn(&str) -> String; 9] = [
    decode_once,
    decode_unreserved,
    replace_backslashes,
    remove_parameters,
    cut_at_delimiter,
    trim_elements,
    remove_authority,
    merge_slashes,
    resolve_dots,
];
/// Bounds the work for one request: 128 readings of a short path, or 8 of the longest.
const MAX_BYTES: usize = 64 << 10;
const MIN_COUNTED_BYTES: usize = 512;
const TOO_MANY_READINGS: ErrorReason = ErrorReason::new(
    StatusCode::BAD_REQUEST,
    "the path may be read in too many ways for a host with access rules",
);

/// Whether all servers agree on a path, as they do on most.
pub(crate) fn has_one_reading(path: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_graphic() && !matches!(byte, b'%' | b';' | b'\\');
    !path.is_empty()
        && !path.ends_with('.')
        && path.bytes().all(is_plain)
        && !path.as_bytes().windows(2).any(|pair| matches!(pair, b"//" | b"./"))
}

/// All readings, each in a form that a lookup does not resolve any further.
pub(crate) fn all_readings(path: &str) -> Result<BTreeSet<String>, ErrorReason> {
    let mut found = BTreeSet::from([path.to_owned()]);
    let mut unvisited = vec![path.to_owned()];
    let mut bytes = 0;
    while let Some(reading) = unvisited.pop() {
        bytes += reading.len().max(MIN_COUNTED_BYTES);
        if bytes > MAX_BYTES {
            return Err(TOO_MANY_READINGS);
        }
        for next in STEPS.map(|step| step(&reading)) {
            if !found.contains(&next) {
                found.insert(next.clone());
                unvisited.push(next);
            }
        }
    }
    Ok(found.iter().map(|reading| make_literal(reading)).collect())
}

/// Whether a server that decodes once may find the element `..` in a path.
pub(crate) fn may_climb(path: &str) -> bool {
    !has_one_reading(path)
        && decode_once(path).split(['/', '\\']).any(|it| trim_element(&cut_at_delimiter(it)) == "..")
}

/// Turns dot elements into ordinary names, and hides `%2F` from the decoding for patterns.
fn make_literal(path: &str) -> String {
    let path = decode_unreserved(path).replace("%2F", "%252F");
    let path = map_elements(&path, |element| if matches!(element, "." | "..") { "..." } else { element });
    normalize_path(&path).into_owned()
}

fn replace_backslashes(path: &str) -> String {
    path.replace('\\', "/")
}

fn remove_parameters(path: &str) -> String {
    map_elements(path, |element| element.split_once(';').map_or(element, |(name, _)| name))
}

fn cut_at_delimiter(path: &str) -> String {
    path.split_once([';', '?', '#', '\0']).map_or(path, |(start, _)| start).to_owned()
}

fn trim_elements(path: &str) -> String {
    map_elements(path, trim_element)
}

/// Removes blanks around a name, and dots after it.
fn trim_element(element: &str) -> &str {
    let element = element.trim_matches(|it: char| it.is_whitespace() || it.is_control());
    match element.trim_end_matches('.') {
        "" => element,
        name => name,
    }
}

/// A parser of URLs takes the `x` of `//x/admin` for a host.
fn remove_authority(path: &str) -> String {
    if !path.starts_with("//") {
        return path.to_owned();
    }
    let rest = path.trim_start_matches('/');
    rest.find('/').map_or("/", |start| &rest[start..]).to_owned()
}

fn merge_slashes(path: &str) -> String {
    ["/"].into_iter().chain(path.split_inclusive('/').filter(|element| *element != "/")).collect()
}

/// As in RFC 3986, an empty element counts: `/a//../b` is `/a/b`.
fn resolve_dots(path: &str) -> String {
    let mut elements = Vec::new();
    for element in path.strip_prefix('/').unwrap_or(path).split_inclusive('/') {
        match element.trim_end_matches('/') {
            "." => {}
            ".." => {
                elements.pop();
            }
            _ => elements.push(element),
        }
    }
    ["/"].into_iter().chain(elements).collect()
}

fn map_elements(path: &str, change: fn(&str) -> &str) -> String {
    Vec::from_iter(path.split('/').map(change)).join("/")
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn only_a_contrived_path_has_too_many_readings() {
        assert!(all_readings("//resize;w=10/https%3a%2f%2fa.com%2fAcme%2520Inc.%2fa%7e.png%3fv=1").is_ok());
        assert_eq!(all_readings(&format!("/%{}", "25".repeat(200))), Err(TOO_MANY_READINGS));
    }

    #[test]
    fn hidden_dots_climb() {
        for dots in ["..", "..;x", "%2e%2E", "..%20", "..%00", "b%5C.."] {
            assert!(may_climb(&format!("/a/{dots}/c")), "{dots}");
        }
        assert!(!may_climb("/a../..b/.../%20"));
    }

    proptest! {
        #[test]
        fn the_shortcut_misses_no_reading(path in r"/(a|a|/|\.|;|\\|%|2e| |é){0,5}") {
            let readings = all_readings(&path);
            if has_one_reading(&path) {
                prop_assert_eq!(readings, Ok(BTreeSet::from([path])));
            }
        }
    }
}
