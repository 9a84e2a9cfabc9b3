//! `set env`: `NAME=VALUE` sets a variable, `NAME-` removes it.

use anyhow::{Result, anyhow, bail};
use serde_json::{Value, json};
use xebec_api::object::Object;

use super::containers_mut;
use crate::output::Output;
use crate::selection::object_selector::{self, ObjectSelector};
use crate::selection::resource_arg;
use crate::session::{Session, reference};

pub(super) fn is_change(word: &str) -> bool {
    word.contains('=') || word.ends_with('-')
}

/// A variable's name and its new entry in `env`. `None` removes the variable.
pub(super) type EnvChange = (String, Option<Value>);

/// Parses `NAME=VALUE` and `NAME-` arguments.
pub(super) fn parse_changes(changes: &[String]) -> Result<Vec<EnvChange>> {
    if changes.is_empty() {
        bail!("at least one environment variable must be provided: NAME=VALUE sets, NAME- removes");
    }
    let read = |change: &String| match change.split_once('=') {
        Some((name, value)) if !name.is_empty() => {
            Ok((name.to_owned(), Some(json!({"name": name, "value": value}))))
        }
        None if change.len() > 1 => Ok((change.trim_end_matches('-').to_owned(), None)),
        _ => bail!("{change:?}: expected NAME=VALUE or NAME-"),
    };
    changes.iter().map(read).collect()
}

/// Creates a variable for each key, or for the selected keys, of a ConfigMap or Secret.
pub(super) async fn variables_from(
    session: &Session,
    source: &str,
    prefix: &str,
    keys: &[String],
) -> Result<Vec<EnvChange>> {
    let syntax_error = || anyhow!("--from {source}: expected configmap/NAME or secret/NAME");
    let (kind, name) = source.split_once('/').ok_or_else(syntax_error)?;
    let resource = resource_arg::resolve_kind(kind)?;
    let reference = match (resource.group(), resource.kind()) {
        ("", "ConfigMap") => "configMapKeyRef",
        ("", "Secret") => "secretKeyRef",
        _ => bail!(syntax_error()),
    };
    let object = session.client.get(resource, &session.namespace, name).await?;
    let data = object.get(&["data"]).and_then(Value::as_object).into_iter().flatten();
    let selected: Vec<&String> =
        data.map(|(key, _)| key).filter(|key| keys.is_empty() || keys.contains(key)).collect();
    if let Some(missing) = keys.iter().find(|key| !selected.contains(key)) {
        bail!("--keys: {source} has no key {missing:?}");
    }
    let change = |key: &String| {
        let variable = variable_name(prefix, key);
        let source = json!({reference: {"key": key, "name": name}});
        let entry = json!({"name": variable, "valueFrom": source});
        (variable, Some(entry))
    };
    Ok(selected.into_iter().map(change).collect())
}

/// Derives a variable's name from a key: `REDIS_URL` for `redis.url`.
fn variable_name(prefix: &str, key: &str) -> String {
    let letter = |c: char| if c.is_ascii_alphanumeric() { c.to_ascii_uppercase() } else { '_' };
    format!("{prefix}{}", key.chars().map(letter).collect::<String>())
}

/// Applies the changes to the matching containers.
pub(super) fn set(object: &mut Object, pattern: &str, changes: &[EnvChange]) -> Result<()> {
    for container in containers_mut(object, pattern)? {
        let mut env = container.get("env").and_then(Value::as_array).cloned().unwrap_or_default();
        for (name, value) in changes {
            let index =
                env.iter().position(|variable| variable.get("name").and_then(Value::as_str) == Some(name));
            match (value, index) {
                (Some(value), Some(index)) => env[index] = value.clone(),
                (Some(value), None) => env.push(value.clone()),
                (None, Some(index)) => drop(env.remove(index)),
                (None, None) => {}
            }
        }
        if !env.is_empty() {
            container["env"] = Value::Array(env);
        } else if let Some(container) = container.as_object_mut() {
            container.remove("env");
        }
    }
    Ok(())
}

/// Prints the variables of each container. For Secrets, prints only the reference.
pub(super) async fn list(
    session: &Session,
    words: &[String],
    object_selector: &ObjectSelector,
    out: &mut Output,
) -> Result<()> {
    for (resource, mut object) in object_selector::fetch_objects(session, words, object_selector).await? {
        let name = reference(resource, object.name());
        for container in containers_mut(&mut object, "*")? {
            let text = |value: &Value, key: &str| {
                value.get(key).and_then(Value::as_str).unwrap_or_default().to_owned()
            };
            out.line(format!("# {name}, container {}", text(container, "name")))?;
            for variable in container.get("env").and_then(Value::as_array).into_iter().flatten() {
                let name = text(variable, "name");
                match variable.get("valueFrom") {
                    Some(source) => out.line(format!("# {name} from {source}"))?,
                    None => out.line(format!("{name}={}", text(variable, "value")))?,
                }
            }
        }
    }
    Ok(())
}
