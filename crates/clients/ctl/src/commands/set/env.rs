//! `set env`: `NAME=VALUE` sets a variable, `NAME-` removes it.

use anyhow::{Result, anyhow, bail};
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::{EnvVar, config_map, container, env_var, secret};

use super::for_each_container;
use crate::output::Output;
use crate::selection::object_selector::{self, ObjectSelector};
use crate::selection::resource_arg;
use crate::session::{Session, reference};

pub(super) fn is_change(word: &str) -> bool {
    word.contains('=') || word.ends_with('-')
}

/// A variable's name and its new entry in `env`. `None` removes the variable.
pub(super) type EnvChange = (String, Option<EnvVar>);

/// Parses `NAME=VALUE` and `NAME-` arguments.
pub(super) fn parse_changes(changes: &[String]) -> Result<Vec<EnvChange>> {
    if changes.is_empty() {
        bail!("at least one environment variable must be provided: NAME=VALUE sets, NAME- removes");
    }
    let read = |change: &String| match change.split_once('=') {
        Some((name, value)) if !name.is_empty() => {
            Ok((name.to_owned(), Some(json!({"name": name, "value": value}).into())))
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
    let (reference, data) = match (resource.group(), resource.kind()) {
        ("", "ConfigMap") => (env_var::value_from::CONFIG_MAP_KEY_REF.name(), config_map::DATA.untyped()),
        ("", "Secret") => (env_var::value_from::SECRET_KEY_REF.name(), secret::DATA.untyped()),
        _ => bail!(syntax_error()),
    };
    let object = session.client.get(resource, &session.namespace, name).await?;
    let data = data.get(&object).as_object().into_iter().flatten();
    let selected: Vec<String> =
        data.map(|(key, _)| key.to_string()).filter(|key| keys.is_empty() || keys.contains(key)).collect();
    if let Some(missing) = keys.iter().find(|key| !selected.contains(key)) {
        bail!("--keys: {source} has no key {missing:?}");
    }
    let change = |key: &String| {
        let variable = variable_name(prefix, key);
        let source = json!({reference: {"key": key, "name": name}});
        let entry = json!({"name": variable, "valueFrom": source});
        (variable, Some(entry.into()))
    };
    Ok(selected.iter().map(change).collect())
}

/// Derives a variable's name from a key: `REDIS_URL` for `redis.url`.
fn variable_name(prefix: &str, key: &str) -> String {
    let letter = |c: char| if c.is_ascii_alphanumeric() { c.to_ascii_uppercase() } else { '_' };
    format!("{prefix}{}", key.chars().map(letter).collect::<String>())
}

/// Applies the changes to the matching containers.
pub(super) fn set(object: &mut Object, pattern: &str, changes: &[EnvChange]) -> Result<()> {
    for_each_container(object, pattern, |container| {
        let mut env: Vec<EnvVar> = container::ENV.get(container).cloned().collect();
        for (name, value) in changes {
            let index = env.iter().position(|variable| env_var::NAME.get(variable) == name);
            match (value, index) {
                (Some(value), Some(index)) => env[index] = value.clone(),
                (Some(value), None) => env.push(value.clone()),
                (None, Some(index)) => drop(env.remove(index)),
                (None, None) => {}
            }
        }
        container::ENV.set_or_omit(container, env);
    })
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
        let mut lines = Vec::new();
        for_each_container(&mut object, "*", |container| {
            lines.push(format!("# {name}, container {}", container::NAME.get(container)));
            lines.extend(container::ENV.get(container).map(format_variable));
        })?;
        out.lines(lines)?;
    }
    Ok(())
}

fn format_variable(variable: &EnvVar) -> String {
    let name = env_var::NAME.get(variable);
    match env_var::VALUE_FROM.json(variable) {
        Some(source) => format!("# {name} from {source}"),
        None => format!("{name}={}", env_var::VALUE.get(variable)),
    }
}
