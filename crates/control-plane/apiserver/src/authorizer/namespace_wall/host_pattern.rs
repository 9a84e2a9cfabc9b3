//! [`HostPattern`]: a host name or a wildcard, as an Ingress or a route uses it.

use xebec_apimachinery::name::dns_subdomain;

/// Stands for the rules without a host. They get what the rules of any host leave.
pub(super) const ALL_HOSTS: &str = "*";

/// Which other names a name takes requests from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum WildcardBreadth {
    /// None. Many namespaces have a copy of one wildcard certificate, and each its own hosts below it.
    Certificate,
    /// The star of an Ingress stands for one label.
    OneLabel,
    /// That of a route stands for any number.
    AnyLabels,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct HostPattern {
    pub(super) name: String,
    breadth: WildcardBreadth,
}

impl HostPattern {
    /// Any text that is no host, such as a regular expression, may match all hosts.
    pub(super) fn new(text: &str, breadth: WildcardBreadth) -> Self {
        let name = text.trim().trim_end_matches('.').to_ascii_lowercase();
        let name = if is_host(&name) { name } else { ALL_HOSTS.to_owned() };
        // All users of an exact name compete alike.
        Self { breadth: if name.starts_with('*') { breadth } else { WildcardBreadth::AnyLabels }, name }
    }

    /// The end of the names that a wildcard matches, with its dot.
    pub(super) fn wildcard_suffix(&self) -> Option<&str> {
        self.name.strip_prefix('*')
    }

    /// Whether this one has all requests of the other.
    pub(super) fn covers(&self, other: &Self) -> bool {
        if self.name == other.name {
            return self.breadth >= other.breadth;
        }
        let labels = self.wildcard_suffix().and_then(|suffix| other.name.strip_suffix(suffix));
        labels.is_some_and(|labels| match self.breadth {
            WildcardBreadth::Certificate => false,
            WildcardBreadth::OneLabel => !labels.contains('.'),
            WildcardBreadth::AnyLabels => true,
        })
    }

    /// Its own name, and the names of all wildcards above it.
    pub(super) fn name_and_wildcards(&self) -> impl Iterator<Item = String> {
        let wildcards = self.name.match_indices('.').map(|(dot, _)| format!("*{}", &self.name[dot..]));
        std::iter::once(self.name.clone()).chain(wildcards)
    }
}

/// Whether a text is a name in lower case, a wildcard or [`ALL_HOSTS`].
pub(super) fn is_host(text: &str) -> bool {
    text == ALL_HOSTS || dns_subdomain(text.strip_prefix("*.").unwrap_or(text)).is_ok()
}
