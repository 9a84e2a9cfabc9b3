//! The credentials of a request, for both APIs: the client certificate of the connection, the
//! `authorization` header, and the impersonation headers.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use http::{Extensions, HeaderMap};
use tonic::transport::CertificateDer;
use tonic::transport::server::{TcpConnectInfo, TlsConnectInfo};
use xebec_apimachinery::error::ApiError;
use xebec_shares::ShareExceeded;

use crate::audit::AuditTrail;
use crate::authentication::{Credentials, bearer_token, impersonation};
use crate::pipeline::{AccessControl, too_many_requests};
use crate::{Authentication, RequestContext, User};

/// The client's certificate chain, as a request extension. Servers that terminate TLS themselves must
/// set it; with tonic's TLS this is not necessary.
pub type PeerCertificates = Arc<Vec<CertificateDer<'static>>>;

/// A callback for when the client of a connection is authenticated. A server that limits connections
/// adds one to the extensions of every request.
#[derive(Clone)]
pub struct IdentityObserver(Arc<ObserveSender>);

type ObserveSender = dyn Fn(&User) -> Result<(), ShareExceeded> + Send + Sync;

impl IdentityObserver {
    /// Calls `observe` with the sender of each authenticated request. An error refuses the request.
    #[must_use]
    pub fn new(observe: impl Fn(&User) -> Result<(), ShareExceeded> + Send + Sync + 'static) -> Self {
        Self(Arc::new(observe))
    }
}

type TlsInfo = TlsConnectInfo<TcpConnectInfo>;

/// The context of a request with these extensions and headers: of its sender, or of the user that the
/// sender impersonates.
///
/// # Errors
/// `Unauthorized`, logged; `Forbidden` if the sender may not impersonate that user; `ServiceUnavailable` if this
/// master cannot tell.
pub(crate) async fn identify(
    authentication: Authentication<'_>,
    access: AccessControl<'_>,
    extensions: &Extensions,
    headers: &HeaderMap,
    timeout: Option<Duration>,
    audit: &AuditTrail,
) -> Result<RequestContext, ApiError> {
    let login = match headers.get("authorization").and_then(|header| bearer_token(header.to_str().ok()?)) {
        Some(token) => authentication.log_in(token, peer(extensions).map(|peer| peer.ip())).await,
        None => None,
    };
    let peer = peer_text(extensions);
    let mut context = match login {
        Some(user) => authentication.open_context(user, &peer, timeout)?,
        None => {
            let chain = certificates(extensions);
            let credentials = credentials(extensions, headers, chain.as_ref(), &peer);
            authentication.authenticate_current(&credentials, timeout).await?
        }
    };
    audit.record_sender(&context);
    context.audit = audit.clone();
    context.user_agent = headers.get(http::header::USER_AGENT).cloned();
    if let Some(IdentityObserver(observe)) = extensions.get() {
        observe(&context.user).map_err(too_many_requests)?;
    }
    impersonation::impersonate(access, context, headers).await
}

/// The context of the sender of a request with these extensions and headers.
///
/// # Errors
/// `Unauthorized`, logged.
pub(crate) fn authenticate(
    authentication: Authentication<'_>,
    extensions: &Extensions,
    headers: &HeaderMap,
    timeout: Option<Duration>,
) -> Result<RequestContext, ApiError> {
    let chain = certificates(extensions);
    authentication
        .authenticate(&credentials(extensions, headers, chain.as_ref(), &peer_text(extensions)), timeout)
}

fn credentials<'a>(
    extensions: &'a Extensions,
    headers: &'a HeaderMap,
    chain: Option<&'a PeerCertificates>,
    peer: &'a str,
) -> Credentials<'a> {
    let certificate = chain.and_then(|chain| chain.first()).map(AsRef::as_ref);
    let authorization = headers.get("authorization").map(|value| value.to_str().unwrap_or("not ASCII"));
    Credentials { certificate, certificate_user: extensions.get(), authorization, peer }
}

fn peer_text(extensions: &Extensions) -> String {
    peer(extensions).map(|address| address.to_string()).unwrap_or_default()
}

/// Whether a request has any credentials.
pub(crate) fn has_credentials(extensions: &Extensions, headers: &HeaderMap) -> bool {
    headers.contains_key("authorization") || certificates(extensions).is_some_and(|chain| !chain.is_empty())
}

fn certificates(extensions: &Extensions) -> Option<PeerCertificates> {
    let by_tonic = || extensions.get::<TlsInfo>().and_then(TlsConnectInfo::peer_certs);
    extensions.get::<PeerCertificates>().cloned().or_else(by_tonic)
}

/// The address that a request comes from.
pub(crate) fn peer(extensions: &Extensions) -> Option<SocketAddr> {
    let tcp = extensions.get::<TcpConnectInfo>();
    let tls = || extensions.get::<TlsInfo>().map(TlsConnectInfo::get_ref);
    tcp.or_else(tls)?.remote_addr()
}
