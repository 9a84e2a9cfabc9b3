//! The facts from which a pod's status is built.

use xebec_api::object::Object;
use xebec_runtime::Sandbox;

use crate::pod::machine::history::PodHistory;
use crate::pod::resize::PodSizing;
use crate::pod::resize::totals::PodTotals;

/// The inputs of a pod's status.
pub(crate) struct StatusInput<'a> {
    pub(crate) pod: &'a Object,
    pub(crate) sandbox: Option<&'a Sandbox>,
    pub(crate) history: &'a PodHistory,
    pub(crate) sizing: &'a PodSizing,
    /// The totals of `pod`, which has the allocated size.
    pub(crate) allocated: PodTotals,
    pub(crate) host_ip: String,
}
