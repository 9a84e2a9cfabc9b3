//! Ingresses.

use xebec_apimachinery::object::Object;
use xebec_model::{ingress, ingress_load_balancer_ingress as balancer, ingress_rule};

use super::cell_format::{or_none, truncated_list};
use crate::resource::{Column, Strategy};

/// The strategy of Ingresses.
pub(crate) struct Ingress;

impl Strategy for Ingress {
    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        vec![
            Column::new("CLASS", or_none(ingress::spec::INGRESS_CLASS_NAME.get(object))),
            Column::new("HOSTS", hosts(object)),
            Column::new("ADDRESS", addresses(object)),
            Column::new("PORTS", if ingress::spec::TLS.get(object).is_empty() { "80" } else { "80, 443" }),
        ]
    }
}

/// The hosts of the rules, up to a maximum number.
fn hosts(ingress: &Object) -> String {
    let hosts = ingress::spec::RULES.get(ingress).filter_map(|rule| ingress_rule::HOST.non_empty(rule));
    truncated_list(hosts.map(str::to_owned), "*")
}

fn addresses(ingress: &Object) -> String {
    let found = ingress::status::load_balancer::INGRESS.get(ingress);
    let texts = found.filter_map(|entry| balancer::IP.find(entry).or_else(|| balancer::HOSTNAME.find(entry)));
    texts.collect::<Vec<_>>().join(",")
}
