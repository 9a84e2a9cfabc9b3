//! Which certificates an Ingress names, and which a new table has lost.

use std::collections::BTreeSet;

use xebec_api::object::Object;
use xebec_model::{ingress, ingress_tls};

use super::IngressTable;

/// The Secrets that an Ingress refers to, by namespace and name.
#[must_use]
pub fn tls_secret_names(ingress: &Object) -> BTreeSet<(&str, &str)> {
    let names = ingress::spec::TLS.get(ingress).filter_map(|tls| ingress_tls::SECRET_NAME.find(tls));
    names.map(|name| (ingress.namespace(), name)).collect()
}

impl IngressTable {
    /// Whether a host or a listener stays, but can no longer complete the handshakes that it could in `older`.
    #[must_use]
    pub fn breaks_handshakes_of(&self, older: &Self) -> bool {
        let mut ports = self
            .gateway_ports
            .iter()
            .filter_map(|(number, port)| Some((port, older.gateway_ports.get(number)?)));
        older.certificates.keys().any(|host| {
            !self.certificates.contains_key(host) && (self.names_host(host) || !older.names_host(host))
        }) || ports.any(|(port, older)| port.breaks_handshakes_of(older))
    }
}
