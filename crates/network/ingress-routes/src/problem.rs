//! Problems in Ingress rules, described for the user.

use std::fmt;

use xebec_apimachinery::object::Object;

const MAX_QUOTED_BYTES: usize = 128;

/// What is wrong with an Ingress. The name of a variant is the reason of its event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ProblemReason {
    /// An annotation of a backend's Service has no effect.
    AnnotationIgnored,
    /// A canary has a rule that no other Ingress has.
    CanaryWithoutRule,
    /// An older Ingress has the same rule or certificate.
    Conflict,
    /// An annotation's value cannot be read.
    InvalidAnnotation,
    /// A path is not a usable regular expression.
    InvalidPattern,
    /// Further problems are not reported.
    MoreProblems,
    /// A backend's Service lacks the port.
    PortNotFound,
    /// A rule answers 403 because of the annotations of another Ingress.
    RestrictedByOtherIngress,
    /// The Ingress answers 403 because of its own annotations.
    RestrictionNotEnforced,
    /// A certificate's Secret does not exist.
    SecretNotFound,
    /// A backend's Service does not exist.
    ServiceNotFound,
    /// A backend is not a Service with endpoints.
    UnsupportedBackend,
}

impl fmt::Display for ProblemReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// A rule of an Ingress that cannot work.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct IngressProblem {
    /// The namespace of the Ingress.
    pub namespace: String,
    /// The name of the Ingress.
    pub ingress: String,
    /// The kind of the problem.
    pub reason: ProblemReason,
    /// A sentence that names the rule and what to do.
    pub message: String,
}

impl IngressProblem {
    pub(crate) fn new(ingress: &Object, reason: ProblemReason, message: String) -> Self {
        let namespace = ingress.namespace().to_owned();
        let name = ingress.name().to_owned();
        Self { namespace, ingress: name, reason, message }
    }
}

/// As much of a path or of an annotation's value as a problem quotes.
pub(crate) fn quoted_part(text: &str) -> &str {
    &text[..text.floor_char_boundary(MAX_QUOTED_BYTES)]
}
