//! Handles a name without a kind, as in `xctl why ledger`: suggests the objects with this name.

use anyhow::{Result, bail};
use xebec_why::similar_name;

use crate::selection::resource_arg;
use crate::session::Session;

/// The kinds to search. Owners come before the objects that they create.
const KINDS: &[&str] = &[
    "deployments.apps",
    "statefulsets.apps",
    "daemonsets.apps",
    "cronjobs.batch",
    "jobs.batch",
    "services",
    "ingresses.networking.k8s.io",
    "pods",
    "configmaps",
    "secrets",
    "persistentvolumeclaims",
    "nodes",
    "namespaces",
];
/// The maximum number of suggested objects.
const MAX_SUGGESTIONS: usize = 3;

/// Rejects a name without a kind, and suggests matching objects.
pub(super) async fn reject_bare_name(session: &Session, words: &[String]) -> Result<()> {
    let [name] = words else { return Ok(()) };
    if name.contains(['/', ',']) || session.resolve_kind(name).await.is_ok() {
        return Ok(());
    }
    let mut exact = Vec::new();
    let mut similar = Vec::new();
    for kind in KINDS {
        let resource = resource_arg::resolve_kind(kind)?;
        // Kinds that the user may not read are skipped.
        let Ok(objects) = session.list(resource, session.namespace_for(resource)).await else { continue };
        let names = || objects.iter().map(|object| object.name());
        if names().any(|known| known == name) {
            exact.push(format!("{}/{name}", resource.singular()));
        } else if let Some(similar_match) = similar_name(name, names()) {
            similar.push(format!("{}/{similar_match}", resource.singular()));
        }
    }
    let mut suggestions = if exact.is_empty() { similar } else { exact };
    suggestions.truncate(MAX_SUGGESTIONS);
    let flag = if session.namespace_is_forced { format!(" -n {}", session.namespace) } else { String::new() };
    match suggestions.split_first() {
        None => Ok(()),
        Some((first, [])) => bail!("missing kind for {name:?}: try `xctl why {first}{flag}`"),
        Some((first, rest)) => {
            bail!("missing kind for {name:?}: try `xctl why {first}{flag}`, or {}", rest.join(" or "))
        }
    }
}
