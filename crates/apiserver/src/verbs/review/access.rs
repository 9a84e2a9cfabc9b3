//! SelfSubjectAccessReview, SubjectAccessReview and LocalSubjectAccessReview: whether a user may do
//! something.

use serde_json::{Value, json};
use xebec_api::error::{ApiError, FieldError};
use xebec_api::object::Object;
use xebec_state::State;

use crate::{AccessRequest, ApiServer, Target, User};

/// Whether a user has the requested access.
pub(super) fn evaluate(
    server: &ApiServer,
    state: &State,
    user: &User,
    review: &Object,
) -> Result<Value, ApiError> {
    let has_attributes = |part: &str| review.get(&["spec", part]).is_some_and(Value::is_object);
    let text = |part: &str, field: &str| review.text(&["spec", part, field]).to_owned();
    let allowed = match (has_attributes("resourceAttributes"), has_attributes("nonResourceAttributes")) {
        (true, false) => {
            let part = |field: &str| text("resourceAttributes", field);
            let (verb, group, name, namespace) =
                (part("verb"), part("group"), part("name"), part("namespace"));
            let resource = match part("subresource").as_str() {
                "" => part("resource"),
                subresource => format!("{}/{subresource}", part("resource")),
            };
            let fields = review.text(&["spec", "resourceAttributes", "fieldSelector", "rawSelector"]);
            let mut attributes = AccessRequest::new(&verb, &group, &resource, &namespace, &name);
            attributes.field_selector = fields;
            server.authorizer().allows(state, user, &attributes)
        }
        (false, true) => {
            let (verb, path) = (text("nonResourceAttributes", "verb"), text("nonResourceAttributes", "path"));
            server.authorizer().allows(state, user, &AccessRequest::for_path(&verb, &path))
        }
        _ => {
            let detail = "exactly one of nonResourceAttributes or resourceAttributes must be specified";
            let cause = FieldError::invalid("spec.resourceAttributes", format!("Invalid value: {detail}"));
            return Err(ApiError::invalid("authorization.k8s.io", review.kind(), "", vec![cause]));
        }
    };
    Ok(json!({"allowed": allowed}))
}

/// The user that a SubjectAccessReview is about.
pub(super) fn subject(target: &Target, review: &Object) -> Result<User, ApiError> {
    let groups = review.get(&["spec", "groups"]).and_then(Value::as_array);
    let groups = groups.into_iter().flatten().filter_map(Value::as_str).map(str::to_owned).collect();
    let user = User { name: review.text(&["spec", "user"]).to_owned(), groups, ..User::default() };
    let mut causes = Vec::new();
    if user.name.is_empty() && user.groups.is_empty() {
        causes.push(FieldError::required("spec.user", "at least one of user or group must be specified"));
    }
    let namespace = review.text(&["spec", "resourceAttributes", "namespace"]);
    if target.row.namespaced && namespace != target.namespace {
        let detail = format!("Invalid value: {namespace:?}: must match metadata.namespace");
        causes.push(FieldError::invalid("spec.resourceAttributes.namespace", detail));
    }
    if causes.is_empty() {
        return Ok(user);
    }
    Err(ApiError::invalid(target.row.group(), target.row.kind(), "", causes))
}
