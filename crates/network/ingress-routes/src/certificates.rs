//! Carries over what a new table has lost of its certificates.
//!
//! A certificate or CA reaches the ingress a moment after the object that begins to name it. Meanwhile its user
//! keeps the old one, and the rest of the new table applies.

use crate::IngressTable;

/// A part of a table that needs certificates.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CertificateUser {
    /// A host of Ingresses.
    Host(String),
    /// A listener of a Gateway.
    Listener {
        /// The port of the pod.
        pod_port: u16,
        /// Its hostname.
        name: String,
    },
    /// The Gateway at this port of the pod, as a client of endpoints.
    Gateway(u16),
}

impl IngressTable {
    /// Finds the users that stay, but can no longer complete the handshakes that they could in `older`. Those that
    /// `may_keep` accepts are served as in `older`.
    pub fn keep_certificates_of(&mut self, older: &Self, mut may_keep: impl FnMut(CertificateUser) -> bool) {
        for (host, secret) in &older.certificates {
            if !self.certificates.contains_key(host)
                && (self.names_host(host) || !older.names_host(host))
                && may_keep(CertificateUser::Host(host.clone()))
            {
                self.certificates.insert(host.clone(), secret.clone());
            }
        }
        for (&pod_port, port) in &mut self.gateway_ports {
            let Some(older) = older.gateway_ports.get(&pod_port) else { continue };
            if older.client_certificate.is_some()
                && port.client_certificate.is_none()
                && may_keep(CertificateUser::Gateway(pod_port))
            {
                port.client_certificate.clone_from(&older.client_certificate);
            }
            port.keep_listeners_of(older, |name| {
                may_keep(CertificateUser::Listener { pod_port, name: name.to_owned() })
            });
        }
    }
}
