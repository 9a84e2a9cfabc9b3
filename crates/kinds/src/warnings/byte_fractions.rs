//! Warns about memory and storage sizes that are not whole bytes, such as `0.1Gi`, or `128m`, which
//! is an eighth of a byte.

use xebec_api::quantity::Quantity;

use crate::field_ref::FieldRef;

/// Resources that are measured in bytes.
const BYTE_RESOURCES: [&str; 3] = ["memory", "ephemeral-storage", "storage"];
const MEBIBYTE: i128 = 1 << 20;

/// Checks the `resources` of a container, a pod or a claim.
pub(super) fn check_resources(resources: &FieldRef<'_>, warnings: &mut Vec<String>) {
    let limits = resources.key("limits");
    check_amounts(&limits, None, warnings);
    // A missing request is defaulted from the limit, which is already reported.
    check_amounts(&resources.key("requests"), Some(&limits), warnings);
}

/// Checks a map of quantities, except for values that `reported` also has.
pub(super) fn check_amounts(
    amounts: &FieldRef<'_>,
    reported: Option<&FieldRef<'_>>,
    warnings: &mut Vec<String>,
) {
    for (name, amount) in amounts.entries() {
        let is_reported = reported.is_some_and(|reported| reported.value.get(name) == Some(amount.value));
        if !BYTE_RESOURCES.contains(&name) || is_reported {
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
