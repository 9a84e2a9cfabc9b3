//! The commands that a pod asks for with Velero's annotations, before and after the instant of a backup.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use futures::future::join_all;
use jiff::SignedDuration;
use xebec_apimachinery::object::Object;
use xebec_model::container;
use xebec_model::pod::spec;
use xebec_runtime::{ContainerPhase, Runtime};

use crate::container_run::all_runs;

const DEFAULT_TIMEOUT: Duration = Duration::from_secs(30);
const MAX_TIMEOUT: Duration = Duration::from_secs(3600);

#[derive(Clone, Copy)]
pub(super) enum HookPhase {
    Pre,
    Post,
}

impl HookPhase {
    /// The first that has a command counts.
    fn prefixes(self) -> &'static [&'static str] {
        match self {
            Self::Pre => &["pre.hook.backup.velero.io", "hook.backup.velero.io"],
            Self::Post => &["post.hook.backup.velero.io"],
        }
    }
}

#[derive(Debug, PartialEq, Eq)]
struct BackupHook {
    container: String,
    command: Vec<String>,
    timeout: Duration,
    may_fail: bool,
}

impl BackupHook {
    fn from_pod(pod: &Object, phase: HookPhase) -> Result<Option<Self>> {
        let find =
            |prefix: &str, key: &str| pod.annotation(&format!("{prefix}/{key}")).filter(|it| !it.is_empty());
        let Some((prefix, command)) = phase.prefixes().iter().find_map(|it| Some((it, find(it, "command")?)))
        else {
            return Ok(None);
        };
        // It would freeze the disk that takes the copies, and the pause does its job.
        if command.contains("fsfreeze") {
            tracing::info!(pod = pod.name(), "leaving out a backup hook with fsfreeze");
            return Ok(None);
        }
        let command = if command.trim_start().starts_with('[') {
            serde_json::from_str(command)
                .ok()
                .with_context(|| format!("{prefix}/command is no JSON list of strings"))?
        } else {
            vec![command.to_owned()]
        };
        let timeout = find(prefix, "timeout").map_or(Some(DEFAULT_TIMEOUT), parse_timeout);
        let may_fail = match find(prefix, "on-error") {
            None | Some("Fail") => false,
            Some("Continue") => true,
            Some(_) => bail!("{prefix}/on-error is neither Fail nor Continue"),
        };
        let first = spec::CONTAINERS.get(pod).next().map(|first| container::NAME.get(first));
        Ok(Some(Self {
            container: find(prefix, "container").or(first).unwrap_or_default().to_owned(),
            command,
            timeout: timeout.with_context(|| format!("{prefix}/timeout is no time such as 30s, up to 1h"))?,
            may_fail,
        }))
    }

    /// Does nothing in a pod without a running container, which writes nothing either.
    async fn run(&self, runtime: &dyn Runtime, pod: &Object) -> Result<()> {
        let sandbox = runtime.sandbox(pod.uid());
        let running = all_runs(sandbox.as_ref()).filter(|(_, state)| state.phase == ContainerPhase::Running);
        let running = Vec::from_iter(running);
        if running.is_empty() {
            return Ok(());
        }
        let run = running.iter().find(|((name, _), _)| *name == self.container);
        let (_, run) = run.with_context(|| format!("its container {:?} is not running", self.container))?;
        let outcome = runtime.exec_sync(pod.uid(), &run.id, self.command.clone(), self.timeout).await?;
        // The output is left out: it may contain secrets.
        ensure!(outcome.exit_code == 0, "its command exited with {}", outcome.exit_code);
        Ok(())
    }
}

fn parse_timeout(text: &str) -> Option<Duration> {
    let timeout = Duration::try_from(text.parse::<SignedDuration>().ok()?).ok()?;
    (timeout <= MAX_TIMEOUT).then_some(if timeout.is_zero() { DEFAULT_TIMEOUT } else { timeout })
}

/// The hooks of all pods run at once, so that none holds up the others. Returns the first failure.
pub(super) async fn run_all(runtime: &dyn Runtime, pods: &[Arc<Object>], phase: HookPhase) -> Result<()> {
    let name = if matches!(phase, HookPhase::Pre) { "pre" } else { "post" };
    let outcomes = join_all(pods.iter().map(|pod| run_in_pod(runtime, pod, phase))).await;
    pods.iter().zip(outcomes).try_for_each(|(pod, outcome)| {
        outcome.with_context(|| format!("the {name} hook of pod {} has failed", pod.name()))
    })
}

async fn run_in_pod(runtime: &dyn Runtime, pod: &Object, phase: HookPhase) -> Result<()> {
    let Some(hook) = BackupHook::from_pod(pod, phase)? else { return Ok(()) };
    match hook.run(runtime, pod).await {
        Err(error) if hook.may_fail => {
            tracing::info!(pod = pod.name(), "a backup hook has failed, as it may: {error:#}");
            Ok(())
        }
        outcome => outcome,
    }
}

#[cfg(test)]
mod tests {
    use xebec_json::json;

    use super::*;

    fn read(annotations: &[(&str, &str)]) -> Result<Option<BackupHook>> {
        let annotations =
            annotations.iter().map(|(key, value)| (format!("hook.backup.velero.io/{key}"), json!(value)));
        let pod = json!({"metadata": {"annotations": xebec_json::Map::from_iter(annotations)},
            "spec": {"containers": [{"name": "db"}, {"name": "tools"}]}});
        BackupHook::from_pod(&Object::from_typed(&pod), HookPhase::Pre)
    }

    #[test]
    fn annotations_have_the_defaults_of_velero() {
        let hook = |container: &str, command: &[&str], seconds, may_fail| BackupHook {
            container: container.to_owned(),
            command: command.iter().map(ToString::to_string).collect(),
            timeout: Duration::from_secs(seconds),
            may_fail,
        };
        assert_eq!(read(&[("container", "db")]).expect("valid"), None);
        assert_eq!(
            read(&[("command", "/dump all")]).expect("valid"),
            Some(hook("db", &["/dump all"], 30, false))
        );
        let all = [
            ("command", r#"["a", "b"]"#),
            ("container", "tools"),
            ("timeout", "1m30s"),
            ("on-error", "Continue"),
        ];
        assert_eq!(read(&all).expect("valid"), Some(hook("tools", &["a", "b"], 90, true)));
    }

    #[test]
    fn an_invalid_annotation_is_named() {
        for (key, value) in [("command", "[a]"), ("timeout", "2h"), ("timeout", "-1s"), ("on-error", "fail")]
        {
            let error = read(&[("command", "sync"), (key, value)]).expect_err(value).to_string();
            assert!(error.starts_with(&format!("hook.backup.velero.io/{key} is")), "{error}");
        }
    }
}
