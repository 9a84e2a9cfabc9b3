//! The downward API: fields of a pod and resources of its containers, as values for variables and files.

use xebec_apimachinery::object::Object;
use xebec_apimachinery::quantity::Quantity;
use xebec_model::resources::HUGE_PAGES_PREFIX;
use xebec_model::{ResourceFieldSelector, container, object, pod, resource_field_selector};

use crate::node::capacity::NodeResources;
use crate::pod::model::find_regular_container;

/// A metadata field, which may change while the pod runs. `None` for any other path.
pub(crate) fn metadata_field(object: &Object, path: &str) -> Option<String> {
    let by_key = |prefix: &str| path.strip_prefix(prefix).and_then(|rest| rest.strip_suffix("']"));
    if let Some(key) = by_key("metadata.labels['") {
        return Some(object::metadata::LABELS.get(object).text(key).to_owned());
    }
    if let Some(key) = by_key("metadata.annotations['") {
        return Some(object::metadata::ANNOTATIONS.get(object).text(key).to_owned());
    }
    match path {
        "metadata.name" => Some(object.name().to_owned()),
        "metadata.namespace" => Some(object.namespace().to_owned()),
        "metadata.uid" => Some(object.uid().to_owned()),
        "metadata.labels" => Some(lines(object.labels())),
        "metadata.annotations" => Some(lines(object.annotations())),
        _ => None,
    }
}

/// Formats sorted lines of `KEY="VALUE"`, as Kubernetes does.
fn lines<'a>(pairs: impl Iterator<Item = (&'a str, &'a str)>) -> String {
    let mut lines: Vec<String> = pairs.map(|(key, value)| format!("{key}={value:?}")).collect();
    lines.sort();
    lines.join("\n")
}

/// A container's limit or request, in units of the divisor, rounded up. Without a limit, it may use all that
/// the node can allocate.
///
/// # Errors
/// The container, the resource or the divisor is invalid.
pub(crate) fn resource_field(
    pod: &Object,
    container: &str,
    field: &ResourceFieldSelector,
    allocatable: NodeResources,
) -> Result<String, String> {
    let name = resource_field_selector::CONTAINER_NAME.non_empty(field).unwrap_or(container);
    let found = find_regular_container(pod, name)
        .ok_or_else(|| format!("resourceFieldRef: the pod has no container {name:?}"))?;
    let path = resource_field_selector::RESOURCE.get(field);
    let unsupported = || format!("resourceFieldRef: {path:?} is not supported for containers");
    let (kind, resource) = path.split_once('.').ok_or_else(unsupported)?;
    let amounts = match kind {
        "limits" if container::resources::LIMITS.get(found).contains_key(resource) => {
            container::resources::LIMITS.get(found)
        }
        // The limits in `spec.resources` apply to containers without their own.
        "limits" => pod::spec::resources::LIMITS.get(pod),
        "requests" => container::resources::REQUESTS.get(found),
        _ => return Err(unsupported()),
    };
    let parse = |text| Quantity::parse(text).map_err(|error| error.to_string());
    let amount = amounts.contains_key(resource).then(|| parse(amounts.text(resource))).transpose()?;
    let fallback = if kind == "limits" { allocatable.amount(resource) } else { Quantity::from_value(0) };
    let amount = amount.unwrap_or(fallback);
    let divisor = match resource_field_selector::DIVISOR.text(field) {
        "" | "0" => Quantity::from_value(1),
        text => parse(text)?,
    };
    let (amount, divisor) = match resource {
        "cpu" => (amount.millis(), divisor.millis()),
        "memory" | "ephemeral-storage" => (amount.value(), divisor.value()),
        _ if resource.starts_with(HUGE_PAGES_PREFIX) => (amount.value(), divisor.value()),
        _ => return Err(unsupported()),
    };
    if divisor <= 0 {
        return Err(format!("resourceFieldRef: the divisor of {path:?} must be positive"));
    }
    Ok((amount.max(0) as u128).div_ceil(divisor.unsigned_abs()).to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use xebec_json::json;

    #[test]
    fn labels_are_formatted_as_in_kubernetes() {
        let pod = json!({"metadata": {"name": "a", "labels": {"tier": "web", "app": "say \"hi\""}}});
        let pod = Object::from_json(pod.to_string().as_bytes()).expect("an object");
        assert_eq!(
            metadata_field(&pod, "metadata.labels").as_deref(),
            Some("app=\"say \\\"hi\\\"\"\ntier=\"web\"")
        );
        assert_eq!(metadata_field(&pod, "metadata.labels['tier']").as_deref(), Some("web"));
        assert_eq!(metadata_field(&pod, "status.podIP"), None);
    }

    #[test]
    fn resources_are_rounded_up_to_the_divisor() {
        let pod = Object::from_typed(&json!({"spec": {"resources": {"limits": {"cpu": "3"}}, "containers": [
            {"name": "web", "resources": {"limits": {"cpu": "1500m", "memory": "100Mi"}, "requests": {"cpu": "250m"}}},
            {"name": "free"},
        ]}}));
        let capacity = NodeResources { cpu_millis: 4000, memory_bytes: 1 << 30, disk_bytes: Some(7) };
        for (container, field, divisor, expected) in [
            ("web", "limits.cpu", "", Ok("2")),
            ("web", "limits.cpu", "1m", Ok("1500")),
            ("web", "requests.cpu", "0", Ok("1")),
            ("web", "limits.memory", "1Mi", Ok("100")),
            ("web", "limits.memory", "", Ok("104857600")),
            ("web", "requests.memory", "", Ok("0")),
            ("free", "limits.cpu", "", Ok("3")),
            ("free", "limits.ephemeral-storage", "", Ok("7")),
            ("free", "limits.memory", "1Gi", Ok("1")),
            (
                "free",
                "limits.gpu",
                "",
                Err("resourceFieldRef: \"limits.gpu\" is not supported for containers"),
            ),
            ("gone", "limits.cpu", "", Err("resourceFieldRef: the pod has no container \"gone\"")),
        ] {
            let selector = json!({"resource": field, "divisor": divisor}).into();
            let found = resource_field(&pod, container, &selector, capacity);
            assert_eq!(
                found,
                expected.map(str::to_owned).map_err(str::to_owned),
                "{container} {field} {divisor}"
            );
        }
    }
}
