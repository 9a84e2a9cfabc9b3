//! The administrator's own names and forwarders for the cluster's DNS. Each is an annotation of its Service, with
//! entries such as `nas.home=192.0.2.5 2001:db8::5` that commas or line ends separate.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

use xebec_apimachinery::name::dns_subdomain_with_underscore;

/// Names with their addresses, or with the name that they stand for. `*.ZONE` is every other name below a zone.
pub const NAMES: &str = "dns.xebec.io/names";
/// Zones with the servers that answer for them. The zone `.` replaces the host's resolvers.
pub const FORWARDERS: &str = "dns.xebec.io/forwarders";

/// More could not be tried before the client gives up.
const MAX_SERVERS: usize = 3;
const DNS_PORT: u16 = 53;

/// What a name resolves to.
#[derive(Debug, PartialEq, Eq)]
pub enum NameTarget {
    /// A and AAAA records.
    Addresses(Vec<IpAddr>),
    /// A CNAME record.
    Alias(String),
}

/// An entry that cannot be used.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{entry:?}: {cure}")]
pub struct DnsEntryError {
    entry: String,
    cure: &'static str,
}

/// Whether this names the Service whose annotations count.
#[must_use]
pub fn is_dns_service(namespace: &str, name: &str) -> bool {
    (namespace, name) == ("kube-system", "kube-dns")
}

/// Parses [`NAMES`].
///
/// # Errors
/// The first invalid entry.
pub fn parse_names(text: &str) -> Result<BTreeMap<String, NameTarget>, DnsEntryError> {
    parse_entries(text, |name, words| {
        check_name(name.strip_prefix("*.").unwrap_or(name))?;
        match (words.iter().map(|word| word.parse()).collect(), words) {
            (Ok(addresses), _) => Ok(NameTarget::Addresses(addresses)),
            (Err(_), [alias]) if check_name(&normalize(alias)).is_ok() => {
                Ok(NameTarget::Alias(normalize(alias)))
            }
            _ => Err("after the =, write IP addresses or one name"),
        }
    })
}

/// Parses [`FORWARDERS`]. The root zone has the empty name.
///
/// # Errors
/// The first invalid entry.
pub fn parse_forwarders(text: &str) -> Result<BTreeMap<String, Vec<SocketAddr>>, DnsEntryError> {
    parse_entries(text, |zone, words| {
        if !zone.is_empty() {
            check_name(zone)?;
        }
        let server =
            |word: &&str| word.parse().or_else(|_| word.parse().map(|ip| SocketAddr::new(ip, DNS_PORT))).ok();
        match words.iter().map(server).collect() {
            Some(servers) if words.len() <= MAX_SERVERS => Ok(servers),
            _ => Err("after the =, write up to three IP addresses, with or without a port"),
        }
    })
}

fn parse_entries<T>(
    text: &str,
    parse: impl Fn(&str, &[&str]) -> Result<T, &'static str>,
) -> Result<BTreeMap<String, T>, DnsEntryError> {
    let mut entries = BTreeMap::new();
    for entry in text.split([',', '\n']).map(str::trim).filter(|entry| !entry.is_empty()) {
        let error = |cure| DnsEntryError { entry: entry.to_owned(), cure };
        let parts = entry.split_once('=').filter(|(name, values)| !name.is_empty() && !values.is_empty());
        let (name, values) =
            parts.ok_or_else(|| error("write NAME=VALUE, with spaces between several values"))?;
        let name = normalize(name.trim());
        if format!(".{name}").ends_with(".cluster.local") {
            return Err(error("the names in cluster.local are those of Services: create one"));
        }
        let value = parse(&name, &Vec::from_iter(values.split_whitespace())).map_err(error)?;
        if entries.insert(name, value).is_some() {
            return Err(error("this name has an entry already: join the two"));
        }
    }
    Ok(entries)
}

fn normalize(name: &str) -> String {
    name.strip_suffix('.').unwrap_or(name).to_ascii_lowercase()
}

/// A mistyped address must not pass for a name.
fn check_name(name: &str) -> Result<(), &'static str> {
    let is_valid = dns_subdomain_with_underscore(name).is_ok()
        && name.split('.').all(|label| label.len() < 64)
        && name.contains(|letter: char| letter.is_ascii_alphabetic());
    is_valid.then_some(()).ok_or("before the =, write a DNS name such as nas.home")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_are_read_as_people_write_them() {
        assert_eq!(
            format!("{:?}", parse_names("NAS.home. = 192.0.2.5  ::5\r\n*.apps=Web.example.,")),
            r#"Ok({"*.apps": Alias("web.example"), "nas.home": Addresses([192.0.2.5, ::5])})"#
        );
        assert_eq!(
            format!("{:?}", parse_forwarders(".=::1 192.0.2.1:54")),
            r#"Ok({"": [[::1]:53, 192.0.2.1:54]})"#
        );
    }

    #[test]
    fn an_invalid_entry_is_named() {
        for entry in [
            "a",
            "a=",
            "=::1",
            "a=192.0.2.300",
            "a=b c",
            "192.0.2.1=a",
            "a.*=::1",
            "a.cluster.local=::1",
            "OK=::1",
        ] {
            let text = format!("ok=::1, {entry}");
            assert_eq!(parse_names(&text).expect_err(entry).entry, entry);
            assert_eq!(parse_forwarders(&text).expect_err(entry).entry, entry);
        }
    }
}
