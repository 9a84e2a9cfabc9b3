//! The subresource `token` of ServiceAccounts: issues a signed token. A token that is bound to a
//! pod is invalid once the pod is deleted.

mod node_request;

use jiff::SignedDuration;
use xebec_apimachinery::error::{ApiError, FieldError, Reason};
use xebec_apimachinery::object::Object;
use xebec_apimachinery::time::rfc3339;
use xebec_json::json;
use xebec_kinds::resource_table;
use xebec_model::field::Field;
use xebec_model::token_request::spec::{self, bound_object_ref};
use xebec_model::well_known::TOKEN_SECONDS;
use xebec_model::{object, pod};
use xebec_state::{State, json_scan};

use super::read;
use crate::authentication::account_user_name;
use crate::authentication::service_account::{ObjectClaim, TokenClaims, TokenKeys, TokenObjects};
use crate::{ApiServer, RequestContext, Target};

/// The minimum lifetime in seconds, as in Kubernetes.
const MIN_LIFETIME_SECONDS: i64 = 600;
const MAX_LIFETIME_SECONDS: i64 = 1 << 32;
const DEFAULT_LIFETIME_SECONDS: i64 = 3600;
/// How long the token that every pod gets is really valid, as in Kubernetes. Some programs read it only once.
const EXTENDED_LIFETIME_SECONDS: i64 = 365 * 24 * 3600;

impl ApiServer {
    pub(super) async fn create_token(
        &self,
        ctx: &RequestContext,
        target: &Target,
        request: &Object,
    ) -> Result<Object, ApiError> {
        target.check_name()?;
        let keys = self.token_keys().ok_or_else(|| {
            let message = "this master has no key for ServiceAccount tokens yet: try again";
            ApiError::new(Reason::ServiceUnavailable, message)
        })?;
        // The token is created from this master's own state, which must include a pod that was just
        // bound.
        self.store().barrier().await?;
        self.sign(ctx, target, request, &keys)
    }

    fn sign(
        &self,
        ctx: &RequestContext,
        target: &Target,
        request: &Object,
        keys: &TokenKeys,
    ) -> Result<Object, ApiError> {
        let state = self.state();
        let account = read(&state, target)?;
        let pod = find_pod(&state, target, request)?;
        let now = self.settings().clock.now();
        let seconds = lifetime(target, request)?;
        let expires = now.checked_add(SignedDuration::from_secs(seconds)).unwrap_or(now);
        let issuer = self.settings().token_issuer.clone();
        let audiences = audiences(request, &issuer);
        // The response still has the requested lifetime, so that the node renews the file.
        let is_extended =
            pod.is_some() && seconds == TOKEN_SECONDS && audiences.iter().all(|audience| *audience == issuer);
        let objects = TokenObjects {
            namespace: target.namespace.clone(),
            account: ObjectClaim { name: target.name.clone(), uid: account.uid().to_owned() },
            pod: pod
                .as_ref()
                .map(|pod| ObjectClaim { name: pod.name().to_owned(), uid: pod.uid().to_owned() }),
            node: pod.as_ref().and_then(|pod| node_claim(&state, pod)),
            warn_after: is_extended.then_some(expires.as_second()),
        };
        let claims = TokenClaims {
            aud: audiences.clone(),
            exp: if is_extended { now.as_second() + EXTENDED_LIFETIME_SECONDS } else { expires.as_second() },
            iat: now.as_second(),
            iss: issuer,
            jti: self.settings().ids.uid(),
            nbf: now.as_second(),
            sub: account_user_name(&target.namespace, &target.name),
            objects,
        };
        node_request::check(self.authorizer(), &state, &ctx.user, &claims, pod.as_ref(), &account)?;
        let mut response = request.clone();
        object::metadata::CREATION_TIMESTAMP.set(&mut response, now);
        spec::AUDIENCES.set(&mut response, audiences);
        spec::EXPIRATION_SECONDS.set(&mut response, seconds);
        let status = json!({"token": keys.sign(&claims)?, "expirationTimestamp": rfc3339(expires)});
        object::STATUS.set(&mut response, status);
        Ok(response)
    }
}

/// The node of a pod. The uid is empty if there is no such Node.
fn node_claim(state: &State, pod: &Object) -> Option<ObjectClaim> {
    let name = pod::node_name(pod)?;
    let uid = state.find("nodes", ("", name)).and_then(|(.., node)| {
        json_scan::plain_text(&node.value, object::metadata::UID.path().iter().copied())
    });
    Some(ObjectClaim { name: name.to_owned(), uid: uid.unwrap_or_default().to_owned() })
}

fn invalid<T>(target: &Target, field: Field<Object, T>, detail: String) -> ApiError {
    let cause = FieldError::invalid(field.to_string(), detail);
    ApiError::invalid("authentication.k8s.io", "TokenRequest", &target.name, vec![cause])
}

fn lifetime(target: &Target, request: &Object) -> Result<i64, ApiError> {
    let requested = match spec::EXPIRATION_SECONDS.json(request) {
        None => return Ok(DEFAULT_LIFETIME_SECONDS),
        Some(value) => value.as_i64().unwrap_or(-1),
    };
    if (MIN_LIFETIME_SECONDS..=MAX_LIFETIME_SECONDS).contains(&requested) {
        return Ok(requested);
    }
    let detail = format!(
        "Invalid value: {requested}: may not specify a duration less than 10 minutes or more than 2^32 seconds"
    );
    Err(invalid(target, spec::EXPIRATION_SECONDS, detail))
}

fn audiences(request: &Object, issuer: &str) -> Vec<String> {
    let requested: Vec<String> = spec::AUDIENCES.get(request).map(str::to_owned).collect();
    if requested.is_empty() { vec![issuer.to_owned()] } else { requested }
}

/// The pod that the token will be bound to, after validation.
fn find_pod(state: &State, target: &Target, request: &Object) -> Result<Option<Object>, ApiError> {
    if !spec::BOUND_OBJECT_REF.is_set(request) {
        return Ok(None);
    }
    let name = bound_object_ref::NAME.get(request);
    if bound_object_ref::KIND.get(request) != "Pod" || name.is_empty() {
        return Err(invalid(target, spec::BOUND_OBJECT_REF, "must refer to a Pod by name".to_owned()));
    }
    let row = resource_table::stored_kind(pod::KIND);
    let pod = read(state, &Target::object(row, &target.namespace, name))?;
    check_pod(target, request, &pod)?;
    Ok(Some(pod))
}

fn check_pod(target: &Target, request: &Object, pod: &Object) -> Result<(), ApiError> {
    let uid = bound_object_ref::UID.get(request);
    if !uid.is_empty() && uid != pod.uid() {
        let detail = format!(
            "the UID in the bound object reference ({uid}) does not match the UID in record ({})",
            pod.uid()
        );
        return Err(target.conflict(&detail));
    }
    if pod::spec::SERVICE_ACCOUNT_NAME.get(pod) != target.name {
        let detail = format!("pod {:?} does not run as ServiceAccount {:?}", pod.name(), target.name);
        return Err(invalid(target, spec::BOUND_OBJECT_REF, detail));
    }
    Ok(())
}
