//! Decides which servers a pull tries, in which order, and with which credentials.
//!
//! A pod's credentials go only to the registry that its image names, never to a mirror.

use url::{Host, Position, Url};

use super::config::{ApiRoot, TlsConfig};
use super::{Credentials, RegistriesConfig, RegistryConfig};
use crate::image::{ImageName, PullError, PullErrorKind};

const DOCKER_HUB: &str = "docker.io";
const DOCKER_HUB_SERVER: &str = "registry-1.docker.io";

/// A server that may have the image.
#[derive(Debug, Clone)]
pub(in crate::image) struct Endpoint {
    pub(super) api_root: Url,
    pub(super) repository: String,
    /// For a mirror, the registry that it stands in for.
    upstream: Option<String>,
    /// To be tried in order. Empty for anonymous access.
    pub(in crate::image) credentials: Vec<Credentials>,
    pub(super) tls: TlsConfig,
}

impl Endpoint {
    pub(super) fn url(&self, resource: &str) -> Url {
        let mut url = self.api_root.clone();
        url.set_path(&format!("{}/{}/{resource}", self.api_root.path(), self.repository));
        if let Some(upstream) = &self.upstream {
            url.query_pairs_mut().append_pair("ns", upstream);
        }
        url
    }

    pub(super) fn is_loopback(&self) -> bool {
        self.api_root.host().is_some_and(|host| match host {
            Host::Domain(name) => name == "localhost",
            Host::Ipv4(address) => address.is_loopback(),
            Host::Ipv6(address) => address.is_loopback(),
        })
    }
}

/// The mirrors of the image's registry, and then the registry itself unless it is among them.
pub(in crate::image) fn plan_endpoints(
    config: &RegistriesConfig,
    name: &ImageName,
    pod_credentials: &[Credentials],
) -> Result<Vec<Endpoint>, PullError> {
    let server = if name.registry == DOCKER_HUB { DOCKER_HUB_SERVER } else { &name.registry };
    let ApiRoot(registry) = server.to_owned().try_into().map_err(|_| {
        PullError::new(PullErrorKind::InvalidName, format!("registry {server:?} must be HOST or HOST:PORT"))
    })?;
    let is_registry = |url: &Url| has_address(url, server);
    let endpoint = |api_root: &Url, repository: String| {
        let RegistryConfig { auth, tls } = server_config(config, api_root).cloned().unwrap_or_default();
        let pod_credentials = if is_registry(api_root) { pod_credentials } else { &[] };
        Endpoint {
            api_root: api_root.clone(),
            repository,
            upstream: (!is_registry(api_root)).then(|| name.registry.clone()),
            credentials: pod_credentials.iter().cloned().chain(auth).collect(),
            tls,
        }
    };
    let mut endpoints = Vec::new();
    if let Some(mirror) = config.mirrors.get(&name.registry).or_else(|| config.mirrors.get("*")) {
        let repository = mirror.rewrite(&name.repository);
        endpoints.extend(mirror.endpoint.iter().map(|ApiRoot(url)| endpoint(url, repository.clone())));
    }
    let is_listed = endpoints.iter().any(|Endpoint { api_root, repository, .. }| {
        is_registry(api_root) && api_root.path() == registry.path() && *repository == name.repository
    });
    if !is_listed {
        endpoints.push(endpoint(&registry, name.repository.clone()));
    }
    Ok(endpoints)
}

fn server_config<'a>(config: &'a RegistriesConfig, url: &Url) -> Option<&'a RegistryConfig> {
    if let Some((_, exact)) = config.configs.iter().find(|(address, _)| has_address(url, address)) {
        return Some(exact);
    }
    if has_address(url, DOCKER_HUB_SERVER)
        && let Some(docker_hub) = config.configs.get(DOCKER_HUB)
    {
        return Some(docker_hub);
    }
    config.configs.get("*")
}

/// Whether `host` or `host:port` names the URL's server. Case and default ports do not matter.
fn has_address(url: &Url, address: &str) -> bool {
    Url::parse(&format!("{}://{address}", url.scheme())).is_ok_and(|other| other.origin() == url.origin())
}

/// The `host:port` of a URL. Errors show no more of it, since a signed URL is a credential.
pub(super) fn server_address(url: &Url) -> &str {
    &url[Position::BeforeHost..Position::AfterPort]
}
