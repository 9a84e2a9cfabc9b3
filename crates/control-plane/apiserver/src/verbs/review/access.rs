//! SelfSubjectAccessReview, SubjectAccessReview and LocalSubjectAccessReview: whether a user may do
//! something.

use xebec_apimachinery::error::{ApiError, FieldError};
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_model::field::is_empty;
use xebec_model::object::metadata;
use xebec_model::subject_access_review::spec::{self, non_resource_attributes, resource_attributes};
use xebec_state::State;

use crate::{AccessRequest, Authorizer, Target, User};

/// Whether a user has the requested access.
pub(super) fn evaluate(
    authorizer: &Authorizer,
    state: &State,
    user: &User,
    review: &Object,
) -> Result<Value, ApiError> {
    refuse_parts_without_effect(review)?;
    let allowed =
        match (spec::RESOURCE_ATTRIBUTES.is_set(review), spec::NON_RESOURCE_ATTRIBUTES.is_set(review)) {
            (true, false) => {
                use resource_attributes::{
                    GROUP, NAME, NAMESPACE, RESOURCE, SUBRESOURCE, VERB, field_selector,
                };
                let [verb, group, name, namespace] =
                    [VERB, GROUP, NAME, NAMESPACE].map(|field| field.get(review));
                let resource = match SUBRESOURCE.get(review) {
                    "" => RESOURCE.get(review).to_owned(),
                    subresource => format!("{}/{subresource}", RESOURCE.get(review)),
                };
                let mut attributes = AccessRequest::new(verb, group, &resource, namespace, name);
                attributes.field_selector = field_selector::RAW_SELECTOR.get(review);
                authorizer.allows(state, user, &attributes)
            }
            (false, true) => {
                let verb = non_resource_attributes::VERB.get(review);
                let path = non_resource_attributes::PATH.get(review);
                authorizer.allows(state, user, &AccessRequest::for_path(verb, path))
            }
            _ => {
                let detail = "exactly one of nonResourceAttributes or resourceAttributes must be specified";
                let field = spec::RESOURCE_ATTRIBUTES.to_string();
                let cause = FieldError::invalid(field, format!("Invalid value: {detail}"));
                return Err(ApiError::invalid("authorization.k8s.io", review.kind(), "", vec![cause]));
            }
        };
    Ok(json!({"allowed": allowed}))
}

fn refuse_parts_without_effect(review: &Object) -> Result<(), ApiError> {
    let labels = [
        metadata::LABELS.untyped(),
        metadata::ANNOTATIONS.untyped(),
        metadata::FINALIZERS.untyped(),
        metadata::OWNER_REFERENCES.untyped(),
    ];
    let selectors =
        [resource_attributes::FIELD_SELECTOR.untyped(), resource_attributes::LABEL_SELECTOR.untyped()];
    let needless = labels.into_iter().filter(|field| !is_empty(field.get(review)));
    let blank = selectors.into_iter().filter(|field| field.json(review).is_some_and(is_empty));
    let mut causes: Vec<_> = needless
        .map(|field| FieldError::invalid(field.to_string(), "Invalid value: must be empty"))
        .collect();
    causes.extend(blank.map(|field| FieldError::required(field.to_string(), "requirements or rawSelector")));
    if causes.is_empty() {
        return Ok(());
    }
    Err(ApiError::invalid("authorization.k8s.io", review.kind(), "", causes))
}

/// The user that a SubjectAccessReview is about.
pub(super) fn subject(target: &Target, review: &Object) -> Result<User, ApiError> {
    let groups = spec::GROUPS.get(review).map(str::to_owned).collect();
    let user = User { name: spec::USER.get(review).to_owned(), groups, ..User::default() };
    let mut causes = Vec::new();
    if user.name.is_empty() && user.groups.is_empty() {
        let detail = "at least one of user or group must be specified";
        causes.push(FieldError::required(spec::USER.to_string(), detail));
    }
    let namespace = resource_attributes::NAMESPACE.get(review);
    if target.row.namespaced && namespace != target.namespace {
        let detail = format!("Invalid value: {namespace:?}: must match metadata.namespace");
        causes.push(FieldError::invalid(resource_attributes::NAMESPACE.to_string(), detail));
    }
    if causes.is_empty() {
        return Ok(user);
    }
    Err(ApiError::invalid(target.row.group(), target.row.kind(), "", causes))
}
