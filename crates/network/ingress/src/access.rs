//! Enforces the access rules of Ingresses. The cheap checks come first: the address, limits, the certificate, the
//! password, and then the external check. Whatever cannot be checked fails.

pub(crate) mod client_certificates;
mod external_check;
pub(crate) mod limits;
mod password_hashes;
pub(crate) mod passwords;

use std::sync::Arc;

use http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header, request};
use tokio::time::Instant;
use xebec_ingress_routes::access::{AccessPolicy, AddressVerdict, CredentialSource};
use xebec_ingress_routes::{ErrorReason, IngressBackend, RoutedRequest};
use xebec_traffic::IngressFault;

use self::limits::ConcurrencySlot;
use crate::downstream::client_info::ClientInfo;
use crate::request_handler::RequestHandler;

const ADDRESS_DENIED: ErrorReason =
    ErrorReason::new(StatusCode::FORBIDDEN, "the client's address is not allowed")
        .with_fault(IngressFault::AddressDenied);
const ADDRESS_UNCERTAIN: ErrorReason =
    ErrorReason::new(StatusCode::SERVICE_UNAVAILABLE, "the nodes do not keep the addresses of clients yet");
const UNUSABLE_SECRET: ErrorReason =
    ErrorReason::new(StatusCode::SERVICE_UNAVAILABLE, "a Secret of the Ingress is missing or unusable");
const LOGIN_NEEDED: ErrorReason = ErrorReason::new(StatusCode::UNAUTHORIZED, "log in first");

/// What the checks leave for the response, whether they pass or not.
#[derive(Default)]
pub(crate) struct AccessEffects {
    pub(crate) fields: Vec<(HeaderName, HeaderValue)>,
    pub(crate) slot: Option<ConcurrencySlot>,
}

/// The checks of one request.
pub(crate) struct AccessCheck<'a> {
    pub(crate) handler: &'a Arc<RequestHandler>,
    pub(crate) client: &'a ClientInfo,
    pub(crate) head: &'a mut request::Parts,
    pub(crate) is_https: bool,
    pub(crate) effects: &'a mut AccessEffects,
}

impl AccessCheck<'_> {
    pub(crate) async fn run(mut self, rule: &IngressBackend) -> Result<(), ErrorReason> {
        let login = admit_address(self.handler, rule, self.client, &mut self.effects.slot)?;
        if let Some(check) = rule.certificate_check() {
            self.check_certificate(check)?;
        }
        let Some(policy) = rule.policy.access.as_deref() else { return Ok(()) };
        // Also for a client that needs no login, who could otherwise claim to be anybody.
        remove_fields(
            &mut self.head.headers,
            policy.external.iter().flat_map(|it| &it.copied_fields).filter(|name| !is_credential(name)),
        );
        if login == AddressVerdict::MustLogIn {
            self.log_in(rule, policy).await?;
        }
        Ok(())
    }

    async fn log_in(&mut self, rule: &IngressBackend, policy: &AccessPolicy) -> Result<(), ErrorReason> {
        if let Some((users, challenge)) = &policy.passwords {
            if self
                .handler
                .passwords
                .verify(&rule.namespace, &self.credential(users)?, &self.head.headers)
                .await?
            {
                self.head.headers.remove(header::AUTHORIZATION);
                if policy.is_one_enough {
                    return Ok(());
                }
            } else {
                self.effects.fields.push((header::WWW_AUTHENTICATE, challenge.clone()));
                if !policy.is_one_enough || policy.external.is_none() {
                    return Err(LOGIN_NEEDED);
                }
            }
        }
        match &policy.external {
            Some(check) => self.ask_server(rule, check).await,
            None => Ok(()),
        }
    }

    fn credential(&self, source: &CredentialSource) -> Result<Arc<str>, ErrorReason> {
        self.handler.table.load().credential(source).ok_or(UNUSABLE_SECRET)
    }

    fn request(&self) -> RoutedRequest<'_> {
        RoutedRequest { head: self.head, is_https: self.is_https, body_bytes: 0, random: 0 }
    }

    /// Turns an error into a redirect, if there is somewhere to go.
    fn redirect(&mut self, location: Option<HeaderValue>, error: ErrorReason) -> ErrorReason {
        let Some(location) = location else { return error };
        self.effects.fields.push((header::LOCATION, location));
        ErrorReason { status: StatusCode::FOUND, ..error }
    }
}

/// The checks that need no request, and so also apply to a relayed connection.
pub(crate) fn admit_address(
    handler: &RequestHandler,
    rule: &IngressBackend,
    client: &ClientInfo,
    slot: &mut Option<ConcurrencySlot>,
) -> Result<AddressVerdict, ErrorReason> {
    let Some(policy) = &rule.policy.access else { return Ok(AddressVerdict::Admitted) };
    if policy.has_source_ranges() && !handler.table.load().has_true_peers {
        return Err(ADDRESS_UNCERTAIN);
    }
    let verdict = policy.judge_address(client.ip);
    if verdict == AddressVerdict::Denied {
        return Err(ADDRESS_DENIED);
    }
    if let Some(limits) = policy.limits_for(client.ip) {
        *slot = handler.limits.admit(rule, client.ip, limits, Instant::now())?;
    }
    Ok(verdict)
}

/// Whether the external check needs the client's value.
fn is_credential(name: &HeaderName) -> bool {
    name == header::AUTHORIZATION || name == header::COOKIE
}

/// Many endpoints read an underscore as a hyphen.
fn remove_fields<'a>(headers: &mut HeaderMap, names: impl IntoIterator<Item = &'a HeaderName>) {
    let fold = |name: &HeaderName| name.as_str().replace('_', "-");
    let names = Vec::from_iter(names.into_iter().map(fold));
    for name in Vec::from_iter(
        headers.keys().filter(|name| !names.is_empty() && names.contains(&fold(name))).cloned(),
    ) {
        headers.remove(name);
    }
}
