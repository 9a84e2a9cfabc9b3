//! The message of the condition `LoadBalancerPortsError`.

use std::fmt;

const OTHER_PORT: &str = ": choose another port in spec.ports";
const USE_INGRESS: &str = ", or expose the Service with an Ingress";

/// A port that a Service of type LoadBalancer does not get.
#[derive(Debug, PartialEq, Eq)]
pub struct PortConflict<'a> {
    /// Which port it is, and who has it.
    pub cause: &'a str,
    /// Whether the ingress has the port, so that an Ingress could lead to the Service.
    pub is_with_ingress: bool,
}

impl<'a> PortConflict<'a> {
    /// Reads a message. That of another controller is the cause as a whole.
    #[must_use]
    pub fn parse(message: &'a str) -> Self {
        let (cause, alternative) = message.split_once(OTHER_PORT).unwrap_or((message, ""));
        Self { cause, is_with_ingress: alternative == USE_INGRESS }
    }
}

impl fmt::Display for PortConflict<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let alternative = if self.is_with_ingress { USE_INGRESS } else { "" };
        write!(f, "{}{OTHER_PORT}{alternative}", self.cause)
    }
}
