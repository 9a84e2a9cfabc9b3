//! The name of a Service's port in a route table. The proxy's handover carries it as text.

use std::fmt;

/// The parts of `NAMESPACE/SERVICE:PORT`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ServicePortName<'a> {
    /// The Service's namespace.
    pub namespace: &'a str,
    /// The Service's name.
    pub service: &'a str,
    /// The port's name, which may be empty.
    pub port: &'a str,
}

impl<'a> ServicePortName<'a> {
    /// `None` for the name of another kind of route, such as that of a health check.
    #[must_use]
    pub fn parse(text: &'a str) -> Option<Self> {
        let (namespace, rest) = text.split_once('/')?;
        let (service, port) = rest.split_once(':')?;
        Some(Self { namespace, service, port })
    }
}

impl fmt::Display for ServicePortName<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}/{}:{}", self.namespace, self.service, self.port)
    }
}
