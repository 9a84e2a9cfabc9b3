//! `taint`: sets and removes taints of nodes. `KEY=VALUE:EFFECT` and `KEY:EFFECT` set a taint, `KEY:EFFECT-`
//! and `KEY-` remove taints.

use anyhow::{Result, anyhow, bail};
use clap::Args;
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::taint_spec::{EFFECT, KEY, VALUE};
use xebec_model::{TaintEffect, TaintSpec, node};

use crate::output::Output;
use crate::selection::object_selector::{self, ObjectRef, ObjectSelector};
use crate::session::Session;
use crate::session::update::update_with_retry;

const EFFECTS: [TaintEffect; 3] =
    [TaintEffect::NoSchedule, TaintEffect::PreferNoSchedule, TaintEffect::NoExecute];

/// Arguments of `taint`.
#[derive(Args)]
pub(crate) struct TaintArgs {
    /// nodes NAME…, then KEY[=VALUE]:EFFECT… and KEY[:EFFECT]-…
    #[arg(required = true, value_name = "ARGS")]
    pub(crate) words: Vec<String>,
    #[command(flatten)]
    pub(crate) object_selector: ObjectSelector,
    /// Replace existing taints
    #[arg(long)]
    pub(crate) overwrite: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum TaintChange {
    Set { key: String, value: String, effect: TaintEffect },
    Remove { key: String, effect: Option<TaintEffect> },
}

/// Applies the changes to each selected node.
pub(crate) async fn run(session: &Session, args: &TaintArgs, out: &mut Output) -> Result<()> {
    let is_change = |word: &&String| word.contains([':', '=']) || word.ends_with('-');
    let (changes, words): (Vec<&String>, Vec<&String>) = args.words.iter().partition(is_change);
    let changes = changes.into_iter().map(|word| parse_change(word)).collect::<Result<Vec<_>>>()?;
    if changes.is_empty() {
        bail!("at least one taint update is required: KEY=VALUE:EFFECT sets, KEY:EFFECT- removes");
    }
    let words: Vec<String> = words.into_iter().cloned().collect();
    let removes = changes.iter().all(|change| matches!(change, TaintChange::Remove { .. }));
    let sets = changes.iter().all(|change| matches!(change, TaintChange::Set { .. }));
    let word = if sets {
        "tainted"
    } else if removes {
        "untainted"
    } else {
        "modified"
    };
    for target in object_selector::resolve_targets(session, &words, &args.object_selector).await? {
        let ObjectRef { resource, name, .. } = target.map_err(|error| anyhow!(error))?;
        if resource.kind() != "Node" {
            bail!("{} have no taints: only nodes do", resource.plural());
        }
        if update_with_retry(session, resource, &name, |node| apply_changes(node, &changes, args.overwrite))
            .await?
            .is_some()
        {
            out.line(format!("node/{name} {word}"))?;
        }
    }
    Ok(())
}

fn parse_change(word: &str) -> Result<TaintChange> {
    let syntax_error = || {
        anyhow!(
            "{word:?}: expected KEY[=VALUE]:EFFECT or KEY[:EFFECT]-, where EFFECT is one of {}",
            EFFECTS.map(TaintEffect::as_str).join(", ")
        )
    };
    let (body, removes) = word.strip_suffix('-').map_or((word, false), |body| (body, true));
    let (body, effect) = body.rsplit_once(':').map_or((body, None), |(body, effect)| (body, Some(effect)));
    let (key, value) = body.split_once('=').unwrap_or((body, ""));
    if key.is_empty() {
        return Err(syntax_error());
    }
    let effect = effect.map(|effect| TaintEffect::parse(effect).ok_or_else(syntax_error)).transpose()?;
    let key = key.to_owned();
    if removes {
        return Ok(TaintChange::Remove { key, effect });
    }
    Ok(TaintChange::Set { key, value: value.to_owned(), effect: effect.ok_or_else(syntax_error)? })
}

fn apply_changes(node: &mut Object, changes: &[TaintChange], overwrite: bool) -> Result<()> {
    let name = node.name().to_owned();
    let mut taints: Vec<TaintSpec> = node::spec::TAINTS.get(node).cloned().collect();
    for change in changes {
        match change {
            TaintChange::Set { key, value, effect } => {
                let same = |taint: &TaintSpec| KEY.get(taint) == key && EFFECT.is(taint, *effect);
                match taints.iter_mut().find(|taint| same(taint)) {
                    Some(taint) if VALUE.get(taint) == value => {}
                    Some(_) if !overwrite => bail!(
                        "node {name} already has {key} taint(s) with same effect(s) and --overwrite is false"
                    ),
                    Some(taint) => VALUE.set(taint, value),
                    None if value.is_empty() => taints.push(json!({"key": key, "effect": effect}).into()),
                    None => taints.push(json!({"key": key, "value": value, "effect": effect}).into()),
                }
            }
            TaintChange::Remove { key, effect } => {
                let before = taints.len();
                let is_removed = |taint: &TaintSpec| {
                    KEY.get(taint) == key && effect.is_none_or(|effect| EFFECT.is(taint, effect))
                };
                taints.retain(|taint| !is_removed(taint));
                if taints.len() == before {
                    let effect = effect.map(|effect| format!(":{effect}")).unwrap_or_default();
                    bail!("taint \"{key}{effect}\" not found");
                }
            }
        }
    }
    node::spec::TAINTS.set_or_omit(node, taints);
    Ok(())
}

#[cfg(test)]
mod tests {
    use xebec_json::Value;

    use super::*;

    fn after(changes: &str, overwrite: bool) -> String {
        let value = json!({"metadata": {"name": "n1"}, "spec": {"taints": [{"key": "a", "value": "1", "effect": "NoSchedule"}]}});
        let mut node = Object::from_json(value.to_string().as_bytes()).expect("valid object");
        let changes = changes.split(' ').map(parse_change).collect::<Result<Vec<_>>>();
        match changes.and_then(|changes| apply_changes(&mut node, &changes, overwrite)) {
            Ok(()) => node.get(&["spec", "taints"]).map(Value::to_string).unwrap_or_default(),
            Err(error) => error.to_string(),
        }
    }

    #[test]
    fn sets_and_removes_taints() {
        assert_eq!(after("b=2:NoExecute a-", false), r#"[{"effect":"NoExecute","key":"b","value":"2"}]"#);
        assert_eq!(after("a:NoSchedule-", false), "");
        assert_eq!(after("a=2:NoSchedule", true), r#"[{"effect":"NoSchedule","key":"a","value":"2"}]"#);
        assert_eq!(
            after("a=2:NoSchedule", false),
            "node n1 already has a taint(s) with same effect(s) and --overwrite is false"
        );
        assert_eq!(after("a:NoExecute-", false), "taint \"a:NoExecute\" not found");
        assert_eq!(
            after("a=1:Never", false),
            "\"a=1:Never\": expected KEY[=VALUE]:EFFECT or KEY[:EFFECT]-, where EFFECT is one of \
             NoSchedule, PreferNoSchedule, NoExecute"
        );
    }
}
