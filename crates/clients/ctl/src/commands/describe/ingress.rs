//! Describes Ingresses: the endpoints behind each host and path.

use std::collections::BTreeMap;

use anyhow::Result;
use xebec_apimachinery::object::Object;
use xebec_model::ingress::{spec, status};
use xebec_model::{
    IngressBackend, IngressTls, ServicePort, http_ingress_path, ingress_backend,
    ingress_load_balancer_ingress, ingress_rule, ingress_tls, service_port,
};

use super::page::{DescriptionPage, join, scalar};
use super::service;
use crate::session::Session;

/// The Services of an Ingress by name, with their EndpointSlices. `None` for a missing Service.
pub(super) type Backends = BTreeMap<String, Option<BackendService>>;

pub(super) struct BackendService {
    service: Object,
    slices: Vec<Object>,
}

/// Fetches the Services of an Ingress and their EndpointSlices.
pub(super) async fn fetch_backends(session: &Session, ingress: &Object) -> Result<Backends> {
    let mut found = Backends::new();
    for backend in all_backends(ingress) {
        let name = ingress_backend::service::NAME.get(backend);
        if name.is_empty() || found.contains_key(name) {
            continue;
        }
        let service = session.client.find(xebec_model::service::KIND, ingress.namespace(), name).await?;
        let with_slices = match service {
            Some(service) => Some(BackendService {
                slices: service::list_endpoint_slices(session, &service).await?,
                service,
            }),
            None => None,
        };
        found.insert(name.to_owned(), with_slices);
    }
    Ok(found)
}

/// Describes an Ingress.
pub(super) fn describe(ingress: &Object, backends: &Backends, page: &mut DescriptionPage) {
    page.metadata(ingress);
    let addresses = status::load_balancer::INGRESS.get(ingress);
    page.field("Address", join(addresses.map(|address| ingress_load_balancer_ingress::IP.get(address)), ","));
    page.field("Ingress Class", spec::INGRESS_CLASS_NAME.get(ingress));
    match spec::DEFAULT_BACKEND.find(ingress) {
        Some(backend) => page.field("Default Backend", backend_line(backend, backends)),
        None => page.field("Default Backend", "<default>"),
    }
    page.optional("TLS", join(spec::TLS.get(ingress).map(tls_line), "\n"));
    let mut rows = Vec::new();
    for rule in spec::RULES.get(ingress) {
        let mut host = ingress_rule::HOST.non_empty(rule).unwrap_or("*").to_owned();
        for path in ingress_rule::http::PATHS.get(rule) {
            rows.push(vec![
                std::mem::take(&mut host),
                http_ingress_path::PATH.get(path).to_owned(),
                http_ingress_path::PATH_TYPE.text(path).to_owned(),
                backend_line(http_ingress_path::BACKEND.get(path), backends),
            ]);
        }
    }
    page.table("Rules", &["HOST", "PATH", "TYPE", "BACKEND"], &rows);
}

fn all_backends(ingress: &Object) -> impl Iterator<Item = &IngressBackend> {
    let paths = spec::RULES.get(ingress).flat_map(|rule| ingress_rule::http::PATHS.get(rule));
    paths.map(|path| http_ingress_path::BACKEND.get(path)).chain(spec::DEFAULT_BACKEND.find(ingress))
}

fn tls_line(tls: &IngressTls) -> String {
    format!("{} terminates {}", ingress_tls::SECRET_NAME.get(tls), join(ingress_tls::HOSTS.get(tls), ","))
}

/// Formats a backend as `web:http (10.42.0.1:8080)`, or with the reason why it has no endpoints.
fn backend_line(backend: &IngressBackend, backends: &Backends) -> String {
    let name = ingress_backend::service::NAME.get(backend);
    if name.is_empty() {
        let kind = ingress_backend::resource::KIND.get(backend);
        return format!("{kind} {}", ingress_backend::resource::NAME.get(backend));
    }
    let port_name = match ingress_backend::service::port::NUMBER.find(backend) {
        Some(number) => number.to_string(),
        None => ingress_backend::service::port::NAME.get(backend).to_owned(),
    };
    let Some(Some(BackendService { service, slices })) = backends.get(name) else {
        return format!("{name}:{port_name} (<error: services {name:?} not found>)");
    };
    let matches_port = |port: &&ServicePort| {
        scalar(service_port::PORT.json(port)) == port_name || service_port::NAME.get(port) == port_name
    };
    match xebec_model::service::spec::PORTS.get(service).find(matches_port) {
        Some(port) => {
            format!("{name}:{port_name} ({})", service::endpoints(slices, service_port::NAME.get(port)))
        }
        None => format!("{name}:{port_name} (<error: the service has no such port>)"),
    }
}
