//! Warns about memory and storage sizes that are not whole bytes, such as `0.1Gi`, or `128m`, which
//! is an eighth of a byte.

use xebec_apimachinery::quantity::Quantity;
use xebec_model::field::Map;
use xebec_model::{ResourceRequirements, resource_requirements};

use crate::field_ref::FieldRef;

/// Resources that are measured in bytes.
const BYTE_RESOURCES: [&str; 3] = ["memory", "ephemeral-storage", "storage"];
const MEBIBYTE: i128 = 1 << 20;

/// Checks the `resources` of a container, a pod or a claim.
pub(super) fn check_resources(resources: &FieldRef<'_, ResourceRequirements>, warnings: &mut Vec<String>) {
    let limits = resources.at(resource_requirements::LIMITS);
    check_amounts(&limits, None, warnings);
    // A missing request is defaulted from the limit, which is already reported.
    check_amounts(&resources.at(resource_requirements::REQUESTS), Some(&limits), warnings);
}

/// Checks a map of quantities, except for values that `reported` also has.
pub(super) fn check_amounts(
    amounts: &FieldRef<'_, Map<Quantity>>,
    reported: Option<&FieldRef<'_, Map<Quantity>>>,
    warnings: &mut Vec<String>,
) {
    for (name, amount) in amounts.entries() {
        let is_reported = |reported: &FieldRef<'_, Map<Quantity>>| reported.key(name).value == amount.value;
        if !BYTE_RESOURCES.contains(&name) || reported.is_some_and(is_reported) {
            continue;
        }
        let text = amount.value.as_str().map_or_else(|| amount.value.to_string(), str::to_owned);
        let Some(bytes) = Quantity::parse(&text).ok().filter(|bytes| bytes.millis() % 1000 != 0) else {
            continue;
        };
        let advice = advice(&text, bytes.value());
        warnings.push(format!("{}: {text:?} is not a whole number of bytes{advice}", amount.path));
    }
}

/// `m` means thousandths, where users usually mean mega. The API also prints 0.1Gi with this suffix.
fn advice(text: &str, bytes: i128) -> String {
    match text.strip_suffix('m') {
        _ if bytes >= MEBIBYTE => format!(": write \"{bytes}\""),
        Some(number) => format!(": \"m\" means thousandths; write \"{number}Mi\" for mebibytes"),
        None => String::new(),
    }
}
