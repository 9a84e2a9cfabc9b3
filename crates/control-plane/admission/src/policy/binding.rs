//! [`PolicyBinding`]: puts a policy into effect for some requests, with its parameters.

use xebec_apimachinery::object::Object;
use xebec_apimachinery::selector::LabelSelector;
use xebec_model::admission_policy_binding::spec;
use xebec_model::validating_admission_policy_binding::spec::VALIDATION_ACTIONS;
use xebec_model::{ParamRef, param_ref};

use crate::RequestMatcher;

/// A compiled binding of a validating or mutating policy.
#[derive(Debug)]
pub struct PolicyBinding {
    /// Its name.
    pub name: String,
    /// The name of its policy.
    pub policy: String,
    /// Narrows the requests that the policy matches.
    pub matcher: RequestMatcher,
    /// Selects the parameters. The policy runs once for each.
    pub params: Option<ParamReference>,
    /// The `validationActions`.
    pub(super) actions: Vec<String>,
}

/// The `paramRef` of a binding.
#[derive(Debug)]
pub struct ParamReference {
    /// The name of the one parameter, `""` for all that match the selector.
    pub name: String,
    /// Selects the parameters by their labels.
    pub selector: LabelSelector,
    /// Whether it is a failure if there is no parameter.
    pub is_required: bool,
    namespace: String,
}

impl PolicyBinding {
    /// Compiles a binding.
    #[must_use]
    pub fn compile(binding: &Object) -> Self {
        Self {
            name: binding.name().to_owned(),
            policy: spec::POLICY_NAME.get(binding).to_owned(),
            matcher: RequestMatcher::for_binding(spec::MATCH_RESOURCES.get(binding)),
            params: spec::PARAM_REF.find(binding).map(ParamReference::new),
            actions: VALIDATION_ACTIONS.get(binding).map(str::to_owned).collect(),
        }
    }
}

impl ParamReference {
    fn new(reference: &ParamRef) -> Self {
        Self {
            name: param_ref::NAME.get(reference).to_owned(),
            selector: param_ref::SELECTOR.get(reference).parse(),
            is_required: param_ref::PARAMETER_NOT_FOUND_ACTION.get(reference) == "Deny",
            namespace: param_ref::NAMESPACE.get(reference).to_owned(),
        }
    }

    /// The namespace of the parameters for a request in the namespace `requested`.
    ///
    /// # Errors
    /// Why the reference does not fit the scope of the parameters' kind.
    pub fn resolve_namespace<'a>(
        &'a self,
        is_namespaced: bool,
        requested: &'a str,
    ) -> Result<&'a str, &'static str> {
        match (is_namespaced, self.namespace.as_str(), requested) {
            (false, "", _) => Ok(""),
            (false, ..) => Err("paramRef.namespace must not be provided for a cluster-scoped `paramKind`"),
            (true, "", "") => {
                Err("cannot use namespaced paramRef in policy binding that matches cluster-scoped resources")
            }
            (true, "", namespace) | (true, namespace, _) => Ok(namespace),
        }
    }
}
