//! Ingresses.

mod validate;

use serde_json::Value;
use xebec_api::error::FieldError;
use xebec_api::object::{Object, list};

use super::cell_format::truncated_list;
use crate::resource::{Column, Strategy};

/// The strategy of Ingresses.
pub(crate) struct Ingress;

impl Strategy for Ingress {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        validate::ingress(object)
    }

    fn validate_create(&self, object: &Object) -> Vec<FieldError> {
        validate::class_annotation(object)
    }

    fn columns(&self) -> &'static [Column] {
        const { &[Column::new("CLASS"), Column::new("HOSTS"), Column::new("ADDRESS"), Column::new("PORTS")] }
    }

    fn cells(&self, object: &Object, _now: i64) -> Vec<String> {
        let class = match object.text(&["spec", "ingressClassName"]) {
            "" => "<none>",
            class => class,
        };
        let secure = list(object, &["spec", "tls"]).next().is_some();
        let ports = if secure { "80, 443" } else { "80" };
        vec![class.to_owned(), hosts(object), addresses(object), ports.to_owned()]
    }
}

/// The hosts of the rules, up to a maximum number.
fn hosts(ingress: &Object) -> String {
    let hosts = list(ingress, &["spec", "rules"]).filter_map(|rule| rule.get("host")?.as_str());
    truncated_list(hosts.filter(|host| !host.is_empty()).map(str::to_owned), "*")
}

fn addresses(ingress: &Object) -> String {
    let found = list(ingress, &["status", "loadBalancer", "ingress"]);
    let texts = found.filter_map(|i| i.get("ip").or_else(|| i.get("hostname")).and_then(Value::as_str));
    texts.collect::<Vec<_>>().join(",")
}
