//! Problems in Ingress rules, described for the user.

use xebec_api::object::Object;

/// The reason of a rule or certificate that an older Ingress has too.
pub const CONFLICT: &str = "Conflict";
/// The reason of a rule that answers 403 because of the annotations of another Ingress.
pub const REFUSED_BY_OTHER: &str = "RestrictedByOtherIngress";
/// The reason of a rule whose backend is not a Service with endpoints.
pub const UNSUPPORTED_BACKEND: &str = "UnsupportedBackend";
/// The reason of an annotation whose value cannot be read.
pub const INVALID_ANNOTATION: &str = "InvalidAnnotation";
/// The reason of a path that is not a usable regular expression.
pub const INVALID_PATTERN: &str = "InvalidPattern";
/// The reason of a canary's rule that no other Ingress has.
pub const CANARY_WITHOUT_RULE: &str = "CanaryWithoutRule";

const MAX_QUOTED_BYTES: usize = 128;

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
    pub(crate) fn new(ingress: &Object, reason: &'static str, message: String) -> Self {
        let namespace = ingress.namespace().to_owned();
        let name = ingress.name().to_owned();
        Self { namespace, ingress: name, reason, message }
    }
}

/// As much of a path or of an annotation's value as a problem quotes.
pub(crate) fn quoted_part(text: &str) -> &str {
    &text[..text.floor_char_boundary(MAX_QUOTED_BYTES)]
}
