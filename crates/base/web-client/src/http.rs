//! HTTP clients. They trust the system's root certificates, and take proxies from
//! the environment.

use std::error::Error;
use std::io;
use std::net::IpAddr;
use std::time::Duration;

use anyhow::{Chain, Result, anyhow, ensure};
use reqwest::{Client, Url, redirect};
use rustls::ClientConfig;
use rustls::pki_types::CertificateDer;
use xebec_transport::bundle_verifier::BundleVerifier;

/// The read timeout also runs while connecting. It is this much longer than the connect timeout, so that an
/// unreachable server is not reported as a silent one.
const READ_TIMEOUT_MARGIN: Duration = Duration::from_millis(100);

/// A client for the host of `url` that follows no redirects.
pub fn client(url: &Url, tls: ClientConfig, idle_timeout: Duration) -> Result<Client> {
    let builder = Client::builder()
        .tls_backend_preconfigured(tls)
        .user_agent(concat!("xebec/", env!("CARGO_PKG_VERSION")))
        .redirect(redirect::Policy::none())
        .connect_timeout(idle_timeout)
        .read_timeout(idle_timeout + READ_TIMEOUT_MARGIN);
    // As in kubectl, no proxy is used for this host.
    let host = host_name(url);
    let is_loopback = host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
    Ok(if is_loopback { builder.no_proxy() } else { builder }.build()?)
}

/// Plain HTTP works without root certificates.
pub fn tls_for(url: &Url) -> Result<ClientConfig> {
    if url.scheme() != "https" {
        return Ok(client_config(Vec::new()));
    }
    let roots = rustls_native_certs::load_native_certs().certs;
    ensure!(
        !roots.is_empty(),
        "this machine has no trusted root certificates: install the package ca-certificates"
    );
    Ok(client_config(roots))
}

/// TLS that trusts these roots. As with curl and Go, a server's own certificate may be one of them.
pub fn client_config(roots: Vec<CertificateDer<'static>>) -> ClientConfig {
    BundleVerifier::new(Vec::new(), roots).into_config().with_no_client_auth()
}

/// The host of a URL, without the brackets around an IPv6 address.
pub fn host_name(url: &Url) -> &str {
    url.host_str().unwrap_or_default().trim_matches(['[', ']'])
}

/// The causes of an error, without the outer ones, which only say that a request or its body failed.
pub fn without_wrappers(error: &reqwest::Error) -> anyhow::Error {
    let causes = Chain::new(error).skip_while(|cause| cause.is::<reqwest::Error>());
    let wrappers = usize::from(error.is_request() && !error.is_timeout());
    anyhow!(causes.skip(wrappers).map(ToString::to_string).collect::<Vec<_>>().join(": "))
}

/// Why TLS has failed, if that is the cause of this error.
pub(crate) fn find_tls_error(error: &reqwest::Error) -> Option<&rustls::Error> {
    Chain::new(error).find_map(|mut cause: &(dyn Error + 'static)| {
        // An `io::Error` does not list what it wraps among its sources.
        while let Some(inner) = cause.downcast_ref::<io::Error>().and_then(io::Error::get_ref) {
            cause = inner;
        }
        cause.downcast_ref()
    })
}
