//! The ingress's configuration, read from its pod's environment and ServiceAccount files.

use std::net::SocketAddr;

use xebec_client::{InClusterConfig, InClusterError};

/// The ingress's configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IngressConfig {
    /// How to reach the masters.
    pub api: InClusterConfig,
    /// The address for HTTP.
    pub http: SocketAddr,
    /// The address for HTTPS.
    pub https: SocketAddr,
}

/// Why the configuration in the environment is invalid.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// The address or the credentials of the masters are missing.
    #[error(transparent)]
    Api(#[from] InClusterError),
    /// A variable is not an address.
    #[error("{variable}: expected an address and a port such as 0.0.0.0:8080, not {found:?}")]
    Address {
        /// The name of the variable.
        variable: &'static str,
        /// Its value.
        found: String,
    },
}

impl IngressConfig {
    /// Reads the API's address ([`InClusterConfig`]), `XEBEC_INGRESS_HTTP` (default 0.0.0.0:8080) and
    /// `XEBEC_INGRESS_HTTPS` (default 0.0.0.0:8443) through `lookup`.
    ///
    /// # Errors
    /// [`ConfigError`] names the variable.
    pub fn from_environment(lookup: impl Fn(&str) -> Option<String>) -> Result<Self, ConfigError> {
        let address = |variable: &'static str, default: &str| {
            let found = lookup(variable).unwrap_or_else(|| default.to_owned());
            found.parse().map_err(|_| ConfigError::Address { variable, found })
        };
        Ok(Self {
            api: InClusterConfig::from_environment(&lookup)?,
            http: address("XEBEC_INGRESS_HTTP", "0.0.0.0:8080")?,
            https: address("XEBEC_INGRESS_HTTPS", "0.0.0.0:8443")?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_name_the_variable() {
        let read = |pairs: &[(&str, &str)]| {
            IngressConfig::from_environment(|key| {
                pairs.iter().find(|(name, _)| *name == key).map(|(_, value)| (*value).to_owned())
            })
        };
        let config = read(&[("XEBEC_SERVERS", "a:1, b:2,"), ("XEBEC_INGRESS_HTTP", "[::]:80")])
            .expect("a valid configuration");
        assert_eq!((config.api.servers().len(), config.http.port(), config.https.port()), (2, 80, 8443));
        let error =
            read(&[("XEBEC_SERVERS", "a:1"), ("XEBEC_INGRESS_HTTPS", "443")]).expect_err("no address");
        assert_eq!(
            error.to_string(),
            "XEBEC_INGRESS_HTTPS: expected an address and a port such as 0.0.0.0:8080, not \"443\""
        );
        assert!(read(&[]).expect_err("no servers").to_string().contains("XEBEC_SERVERS"));
    }
}
