//! The facts from which a pod's status is built.

use std::net::IpAddr;

use xebec_apimachinery::object::Object;
use xebec_runtime::Sandbox;

use crate::pod::machine::history::PodHistory;
use crate::pod::resize::PodSizing;

/// The inputs of a pod's status.
pub(crate) struct StatusInput<'a> {
    /// The pod with its allocated size.
    pub(crate) pod: &'a Object,
    pub(crate) sandbox: Option<&'a Sandbox>,
    pub(crate) history: &'a PodHistory,
    pub(crate) sizing: &'a PodSizing,
    pub(crate) host_ips: Vec<IpAddr>,
}
