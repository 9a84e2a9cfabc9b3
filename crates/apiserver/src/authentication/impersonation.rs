//! Impersonation through the headers `Impersonate-User` and `Impersonate-Group`, for both APIs. The
//! user needs the verb `impersonate` for each name.

use http::{HeaderMap, HeaderName};
use xebec_api::error::{ApiError, Reason};

use crate::authentication::account_name;
use crate::{AUTHENTICATED_GROUP, AccessRequest, ApiServer, RequestContext, User};

const USER: &str = "impersonate-user";
const GROUP: &str = "impersonate-group";
/// The maximum number of groups in a request.
const MAX_GROUPS: usize = 64;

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
/// `Forbidden`, or an error for invalid headers.
pub(crate) async fn impersonate(
    server: &ApiServer,
    context: RequestContext,
    headers: &HeaderMap,
) -> Result<RequestContext, ApiError> {
    let Some(requested_user) = requested_user(headers)? else { return Ok(context) };
    let authorize = |group, resource, namespace, name| {
        let attributes = AccessRequest::new("impersonate", group, resource, namespace, name);
        let context = &context;
        async move { server.check_access(context, &attributes).await }
    };
    let account = account_name(&requested_user.name);
    match account {
        Some((namespace, name)) => authorize("", "serviceaccounts", namespace, name).await?,
        None => authorize("", "users", "", &requested_user.name).await?,
    }
    for group in &requested_user.groups {
        authorize("", "groups", "", group).await?;
    }
    let mut groups = requested_user.groups.clone();
    if let (Some((namespace, _)), true) = (account, groups.is_empty()) {
        groups.extend(["system:serviceaccounts".to_owned(), format!("system:serviceaccounts:{namespace}")]);
    }
    if !groups.iter().any(|group| group == AUTHENTICATED_GROUP) {
        groups.push(AUTHENTICATED_GROUP.to_owned());
    }
    let user = User { name: requested_user.name, groups, ..User::default() };
    tracing::info!(
        by = context.user.name,
        user = user.name,
        audit_id = context.audit_id,
        "impersonating a user"
    );
    Ok(RequestContext { user, ..context })
}

fn requested_user(headers: &HeaderMap) -> Result<Option<User>, ApiError> {
    let bad_request = |message: &str| Err(ApiError::new(Reason::BadRequest, message));
    let names = headers.keys().filter(|name| is_impersonation_header(name));
    if let Some(other) = names.map(HeaderName::as_str).find(|name| ![USER, GROUP].contains(name)) {
        let message = format!("{other}: only a user and groups can be impersonated here");
        return Err(ApiError::new(Reason::NotImplemented, message));
    }
    let texts =
        |name| headers.get_all(name).iter().map(|value| value.to_str().unwrap_or_default().to_owned());
    let groups: Vec<String> = texts(GROUP).take(MAX_GROUPS + 1).collect();
    let name = texts(USER).next().unwrap_or_default();
    if name.is_empty() {
        let is_attempted = headers.contains_key(USER) || !groups.is_empty();
        return if is_attempted {
            bad_request("impersonate-group: requires impersonate-user")
        } else {
            Ok(None)
        };
    }
    if groups.len() > MAX_GROUPS {
        return bad_request("impersonate-group: too many groups");
    }
    Ok(Some(User { name, groups, ..User::default() }))
}
