//! `set resources`: sets requests and limits. A quantity of 0 removes the entry.

use anyhow::{Result, anyhow, bail};
use serde_json::{Map, Value};
use xebec_api::object::Object;
use xebec_api::quantity::Quantity;

use super::containers_mut;

/// The requests and limits to set.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ResourceChanges {
    requests: Vec<(String, Quantity, String)>,
    limits: Vec<(String, Quantity, String)>,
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

fn parse_amounts(option: &str, text: &str) -> Result<Vec<(String, Quantity, String)>> {
    let pairs = text.split(',').filter(|pair| !pair.is_empty());
    pairs
        .map(|pair| {
            let (name, amount) =
                pair.split_once('=').ok_or_else(|| anyhow!("{option} {pair:?}: expected NAME=AMOUNT"))?;
            let quantity = Quantity::parse(amount).map_err(|error| anyhow!("{option} {name}: {error}"))?;
            Ok((name.to_owned(), quantity, amount.to_owned()))
        })
        .collect()
}

/// Applies the changes to the matching containers.
pub(super) fn set(object: &mut Object, pattern: &str, changes: &ResourceChanges) -> Result<()> {
    for container in containers_mut(object, pattern)? {
        let mut resources =
            container.get("resources").and_then(Value::as_object).cloned().unwrap_or_default();
        for (field, amounts) in [("requests", &changes.requests), ("limits", &changes.limits)] {
            set_amounts(&mut resources, field, amounts);
        }
        container["resources"] = Value::Object(resources);
    }
    Ok(())
}

fn set_amounts(resources: &mut Map<String, Value>, field: &str, amounts: &[(String, Quantity, String)]) {
    let mut map = resources.get(field).and_then(Value::as_object).cloned().unwrap_or_default();
    for (name, quantity, written) in amounts {
        if quantity.is_zero() {
            map.remove(name);
        } else {
            map.insert(name.clone(), Value::String(written.clone()));
        }
    }
    if map.is_empty() {
        resources.remove(field);
    } else {
        resources.insert(field.to_owned(), Value::Object(map));
    }
}
