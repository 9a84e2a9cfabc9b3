//! Finds out whether a new table has lost certificates.

use crate::IngressTable;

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
