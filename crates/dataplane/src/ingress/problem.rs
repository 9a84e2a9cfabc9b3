//! Problems in Ingress rules, described for the user.

use xebec_api::object::Object;

/// The reason of a rule or certificate that an older Ingress has too.
pub const CONFLICT: &str = "Conflict";
/// The reason of a rule that answers 403 because of the annotations of another Ingress.
pub const REFUSED_BY_OTHER: &str = "RestrictedByOtherIngress";
/// The reason of a rule whose backend is not a Service with endpoints.
pub const UNSUPPORTED_BACKEND: &str = "UnsupportedBackend";

/// A rule of an Ingress that cannot work.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct IngressProblem {
    /// The namespace of the Ingress.
    pub namespace: String,
    /// The name of the Ingress.
    pub ingress: String,
    /// The reason in CamelCase, such as `ServiceNotFound`.
    pub reason: &'static str,
    /// A sentence that names the rule and what to do.
    pub message: String,
}

impl IngressProblem {
    pub(super) fn new(ingress: &Object, reason: &'static str, message: String) -> Self {
        let (namespace, name) = (ingress.namespace().to_owned(), ingress.name().to_owned());
        Self { namespace, ingress: name, reason, message }
    }
}
