//! Describes Namespaces, with their quotas and limits.

use std::collections::BTreeSet;

use anyhow::Result;
use xebec_apimachinery::object::Object;
use xebec_client::Reason;
use xebec_model::resource_quota::{self, status};
use xebec_model::{LimitRangeItem, limit_range, limit_range_item};

use super::generic;
use super::page::{DescriptionPage, scalar};
use crate::session::Session;

/// Lists the ResourceQuotas and LimitRanges. The list is empty without permission to read them.
pub(super) async fn list_limits(session: &Session, namespace: &Object) -> Result<Vec<Object>> {
    let mut found = Vec::new();
    for kind in [resource_quota::KIND, limit_range::KIND] {
        match session.list(kind, namespace.name()).await {
            Ok(objects) => found.extend(objects),
            Err(error) if error.reason == Reason::Forbidden => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(found)
}

/// Describes a Namespace.
pub(super) fn describe(namespace: &Object, limits: &[Object], page: &mut DescriptionPage) {
    generic::describe(namespace, page);
    let mut quotas = Vec::new();
    let mut ranges = Vec::new();
    for limit in limits {
        for (resource, hard_limit) in status::HARD.get(limit).untyped() {
            let used = scalar(status::USED.get(limit).json(resource));
            quotas.push(vec![limit.name().to_owned(), resource.to_owned(), used, scalar(Some(hard_limit))]);
        }
        for rule in limit_range::spec::LIMITS.get(limit) {
            ranges.extend(rows(limit.name(), rule));
        }
    }
    page.table("Resource Quotas", &["NAME", "RESOURCE", "USED", "HARD"], &quotas);
    page.table(
        "Limit Ranges",
        &["NAME", "PER", "RESOURCE", "MIN", "MAX", "DEFAULT REQUEST", "DEFAULT LIMIT"],
        &ranges,
    );
}

/// One table row for each resource of a limit rule.
fn rows(name: &str, rule: &LimitRangeItem) -> Vec<Vec<String>> {
    use limit_range_item::{DEFAULT, DEFAULT_REQUEST, MAX, MIN, TYPE};
    let columns = [MIN, MAX, DEFAULT_REQUEST, DEFAULT].map(|field| field.get(rule));
    let resources: BTreeSet<&str> = columns.iter().flat_map(|column| column.keys()).collect();
    let row = |resource| {
        let amounts = columns.iter().map(|column| scalar(column.json(resource)));
        let amounts = amounts.map(|amount| if amount.is_empty() { "-".to_owned() } else { amount });
        [name, TYPE.get(rule), resource].map(str::to_owned).into_iter().chain(amounts).collect()
    };
    resources.into_iter().map(row).collect()
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use xebec_json::{Value, json};

    use super::*;

    #[test]
    fn describes_quotas_and_limits() {
        let object = |value: Value| Object::from_json(value.to_string().as_bytes()).expect("valid object");
        let quota = object(json!({"kind": "ResourceQuota", "metadata": {"name": "small"},
            "status": {"hard": {"pods": "5"}, "used": {"pods": "2"}}}));
        let range = object(json!({"kind": "LimitRange", "metadata": {"name": "sizes"},
            "spec": {"limits": [{"type": "Container", "max": {"cpu": "2"}, "default": {"cpu": "1", "memory": "64Mi"}}]}}));
        let namespace = object(json!({"kind": "Namespace", "metadata": {"name": "shop"}}));
        let mut page = DescriptionPage::default();
        describe(&namespace, &[quota, range], &mut page);
        expect![[r#"
            Name:                   shop
            Labels:                 <none>
            Annotations:            <none>
            Resource Quotas:
              NAME    RESOURCE   USED   HARD
              small   pods       2      5
            Limit Ranges:
              NAME    PER         RESOURCE   MIN   MAX   DEFAULT REQUEST   DEFAULT LIMIT
              sizes   Container   cpu        -     2     -                 1
              sizes   Container   memory     -     -     -                 64Mi
        "#]]
        .assert_eq(&anstream::adapter::strip_str(&page.finish()).to_string());
    }
}
