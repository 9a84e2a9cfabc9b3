//! `set resources`: sets requests and limits. A quantity of 0 removes the entry.

use anyhow::{Result, anyhow, bail};
use xebec_apimachinery::object::Object;
use xebec_apimachinery::quantity::Quantity;
use xebec_json::json;
use xebec_model::container::{RESOURCES, resources};

use super::for_each_container;

/// The requests and limits to set.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ResourceChanges {
    requests: Vec<ResourceAmount>,
    limits: Vec<ResourceAmount>,
}

#[derive(Debug, PartialEq, Eq)]
struct ResourceAmount {
    name: String,
    quantity: Quantity,
    /// The quantity as the user wrote it.
    written: String,
}

/// Parses lists such as `cpu=500m,memory=64Mi`.
pub(super) fn parse_changes(requests: &str, limits: &str) -> Result<ResourceChanges> {
    if requests.is_empty() && limits.is_empty() {
        bail!("you must specify an update to requests or limits (in the form of --requests/--limits)");
    }
    Ok(ResourceChanges {
        requests: parse_amounts("--requests", requests)?,
        limits: parse_amounts("--limits", limits)?,
    })
}

fn parse_amounts(option: &str, text: &str) -> Result<Vec<ResourceAmount>> {
    let pairs = text.split(',').filter(|pair| !pair.is_empty());
    pairs
        .map(|pair| {
            let (name, amount) =
                pair.split_once('=').ok_or_else(|| anyhow!("{option} {pair:?}: expected NAME=AMOUNT"))?;
            let quantity = Quantity::parse(amount).map_err(|error| anyhow!("{option} {name}: {error}"))?;
            Ok(ResourceAmount { name: name.to_owned(), quantity, written: amount.to_owned() })
        })
        .collect()
}

/// Applies the changes to the matching containers.
pub(super) fn set(object: &mut Object, pattern: &str, changes: &ResourceChanges) -> Result<()> {
    for_each_container(object, pattern, |container| {
        RESOURCES.ensure(container);
        for (field, amounts) in
            [(resources::REQUESTS, &changes.requests), (resources::LIMITS, &changes.limits)]
        {
            for ResourceAmount { name, quantity, written } in amounts {
                if quantity.is_zero() {
                    field.remove_key(container, name);
                } else {
                    field.insert(container, name, json!(written));
                }
            }
            if field.get(container).is_empty() {
                field.remove(container);
            }
        }
    })
}
