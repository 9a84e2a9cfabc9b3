//! Parses the path of a proxied request. This module is pure.

use xebec_apimachinery::error::{ApiError, bad_request};
use xebec_kinds::resource_table;

use crate::Target;
use crate::rest::path::decoded;

/// A path such as `/api/v1/namespaces/default/pods/https:web:8443/proxy/index.html`.
pub(in crate::rest) struct ProxyPath {
    /// Its name is a [`ProxyAddress`].
    pub(super) target: Target,
    /// The path up to and with `/proxy`.
    pub(super) prefix: String,
    /// What follows, exactly as the caller encoded it.
    pub(super) rest: String,
}

/// `NAME`, `NAME:PORT` or `SCHEME:NAME:PORT`. The port may be empty.
pub(super) struct ProxyAddress<'a> {
    pub(super) is_https: bool,
    pub(super) name: &'a str,
    pub(super) port: &'a str,
}

impl ProxyPath {
    /// `None` for all other paths, without allocating.
    pub(in crate::rest) fn parse(path: &str) -> Option<Self> {
        let rest = path.strip_prefix("/api/v1/")?;
        let (namespace, rest) =
            rest.strip_prefix("namespaces/").map_or(Some(("", rest)), |rest| rest.split_once('/'))?;
        let (plural, rest) = rest.split_once('/')?;
        let (name, rest) = rest.split_once('/')?;
        let rest = rest.strip_prefix("proxy").filter(|rest| rest.is_empty() || rest.starts_with('/'))?;
        let row = resource_table::find("", plural)
            .filter(|row| row.has_subresource("proxy") && row.namespaced != namespace.is_empty())?;
        let target =
            Target::object(row, &decoded(namespace).ok()?, &decoded(name).ok()?).subresource("proxy");
        Some(Self { target, prefix: path.strip_suffix(rest)?.to_owned(), rest: rest.to_owned() })
    }
}

impl<'a> ProxyAddress<'a> {
    pub(super) fn parse(text: &'a str) -> Result<Self, ApiError> {
        match *text.split(':').collect::<Vec<_>>() {
            [name] => Ok(Self { is_https: false, name, port: "" }),
            [name, port] | ["" | "http", name, port] => Ok(Self { is_https: false, name, port }),
            ["https", name, port] => Ok(Self { is_https: true, name, port }),
            _ => {
                let message =
                    format!("name: {text:?} must be NAME, NAME:PORT, http:NAME:PORT or https:NAME:PORT");
                Err(bad_request(message))
            }
        }
    }

    pub(super) fn port_number(&self) -> Result<u16, ApiError> {
        let number = self.port.parse().ok().filter(|port| *port > 0);
        number.ok_or_else(|| bad_request(format!("port: {:?} must be 1 to 65535", self.port)))
    }
}
