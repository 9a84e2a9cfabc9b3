//! Impersonation through the headers `Impersonate-User`, `-Group`, `-Uid` and `-Extra-KEY`, for both
//! APIs. The sender needs the verb `impersonate` for each value.

use std::sync::Arc;

use http::{HeaderMap, HeaderName};
use percent_encoding::percent_decode_str;
use xebec_apimachinery::error::{ApiError, bad_request};

use crate::authentication::node_key::NODE_KEY;
use crate::authentication::{account_groups, account_name};
use crate::pipeline::AccessControl;
use crate::{AUTHENTICATED_GROUP, AccessRequest, RequestContext, User};

const EXTRA_PREFIX: &str = "impersonate-extra-";
const AUTHENTICATION_API: &str = "authentication.k8s.io";
pub(super) const ANONYMOUS_USER: &str = "system:anonymous";
pub(super) const UNAUTHENTICATED_GROUP: &str = "system:unauthenticated";
/// The maximum number of impersonation headers in a request.
const MAX_HEADERS: usize = 512;

/// Whether a request has impersonation headers.
pub(crate) fn is_requested(headers: &HeaderMap) -> bool {
    headers.keys().any(is_impersonation_header)
}

fn is_impersonation_header(name: &HeaderName) -> bool {
    name.as_str().starts_with("impersonate-")
}

/// The context of the impersonated user, or the same context if there are no impersonation headers.
///
/// # Errors
/// `Forbidden`, or `BadRequest` for invalid headers.
pub(crate) async fn impersonate(
    access: AccessControl<'_>,
    context: RequestContext,
    headers: &HeaderMap,
) -> Result<RequestContext, ApiError> {
    if !is_requested(headers) {
        return Ok(context);
    }
    let mut user = requested_user(headers).map_err(bad_request)?;
    authorize(access, &context, &user).await?;
    add_implied_groups(&mut user);
    tracing::info!(
        by = context.user.name,
        user = user.name,
        audit_id = context.audit_id,
        "impersonating a user"
    );
    context.audit.record_impersonation(&user);
    Ok(RequestContext { user, impersonator: Some(Arc::new(context.user)), ..context })
}

async fn authorize(access: AccessControl<'_>, context: &RequestContext, user: &User) -> Result<(), ApiError> {
    let extra: Vec<_> =
        user.extra.iter().map(|(key, values)| (format!("userextras/{key}"), values)).collect();
    let request = |group, resource, name| AccessRequest::new("impersonate", group, resource, "", name);
    let mut requests = vec![match account_name(&user.name) {
        Some((namespace, name)) => AccessRequest { namespace, ..request("", "serviceaccounts", name) },
        None => request("", "users", &user.name),
    }];
    requests.extend(user.groups.iter().map(|group| request("", "groups", group)));
    requests.extend((!user.uid.is_empty()).then(|| request(AUTHENTICATION_API, "uids", &user.uid)));
    for (resource, values) in &extra {
        requests.extend(values.iter().map(|value| request(AUTHENTICATION_API, resource, value)));
    }
    for request in &requests {
        access.check_access(context, request).await?;
    }
    Ok(())
}

fn add_implied_groups(user: &mut User) {
    if let Some((namespace, _)) = account_name(&user.name)
        && user.groups.is_empty()
    {
        user.groups = account_groups(namespace);
    }
    let implied = if user.name == ANONYMOUS_USER { UNAUTHENTICATED_GROUP } else { AUTHENTICATED_GROUP };
    if !user.is_in(implied) && !user.is_in(UNAUTHENTICATED_GROUP) {
        user.groups.push(implied.to_owned());
    }
}

fn requested_user(headers: &HeaderMap) -> Result<User, String> {
    let mut user = User::default();
    for (count, (name, value)) in headers.iter().filter(|(name, _)| is_impersonation_header(name)).enumerate()
    {
        if count == MAX_HEADERS {
            return Err(format!("{name}: send at most {MAX_HEADERS} impersonation headers"));
        }
        let value =
            String::from_utf8(value.as_bytes().to_vec()).map_err(|_| format!("{name}: must be UTF-8"))?;
        match name.as_str() {
            "impersonate-user" if user.name.is_empty() => user.name = value,
            "impersonate-uid" if user.uid.is_empty() => user.uid = value,
            "impersonate-user" | "impersonate-uid" => {}
            "impersonate-group" => user.groups.push(value),
            other => user.extra.entry(extra_key(other)?).or_default().push(value),
        }
    }
    if user.name.is_empty() {
        return Err("impersonation requires impersonate-user".to_owned());
    }
    Ok(user)
}

fn extra_key(header: &str) -> Result<String, String> {
    match header.strip_prefix(EXTRA_PREFIX).map(|key| percent_decode_str(key).decode_utf8_lossy()) {
        Some(key) if key == NODE_KEY => Err(format!("{header}: only a certificate proves a node's key")),
        Some(key) => Ok(key.into_owned()),
        None => Err(format!("{header}: use impersonate-user, -group, -uid or -extra-KEY")),
    }
}
