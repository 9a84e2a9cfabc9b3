//! What the forms of the page do. Every write first shows what it will change, and waits for consent.

mod creation;
mod node_drain;

use std::sync::Arc;

use anyhow::{Context as _, Result, anyhow, ensure};
use serde::Deserialize;
use xebec_apimachinery::object::Object;
use xebec_client::{DeleteParams, Reason};
use xebec_ctl_core::error_hints::format_error;
use xebec_ctl_core::printable::printable_yaml;
use xebec_ctl_core::{Session, drain, undo, without_managed_fields, workloads};
use xebec_history::answers::UndoPlan;
use xebec_json::Value;
use xebec_kinds::manifest;
use xebec_model::object::metadata::{GENERATION, RESOURCE_VERSION};
use xebec_model::pod;
use xebec_rpc::v1::HistoryRequest;

pub(super) use self::creation::PendingCreation;
pub(super) use self::node_drain::PendingDrain;
use super::cluster_data::ClusterData;
use super::frame::{Kind, PageFrame, ViewSubject};
use super::live_page::{ActionOutcome, PageState};
use super::pod_streams::{PodStream, TerminalInput};
use super::route::Route;

/// A form or a key that the browser has sent.
#[derive(Deserialize)]
#[serde(tag = "action", rename_all = "lowercase")]
enum PageAction {
    Scale {
        replicas: String,
    },
    Restart,
    Edit {
        text: String,
    },
    Create {
        text: String,
    },
    Delete,
    Cordon,
    Uncordon,
    Drain,
    /// Plans an undo of one object, or of the whole namespace if `kind` is empty.
    Undo {
        kind: String,
        ns: String,
        name: String,
        to: String,
    },
    Confirm,
    Dismiss,
    Shell {
        command: String,
    },
    Terminal {
        input: TerminalInput,
    },
}

/// A write that the dialog shows, and that the user has not confirmed yet.
pub(super) enum PendingWrite {
    Scale(u32),
    Restart,
    /// `result` is what a dry run has made of `object`.
    Edit {
        object: Object,
        result: Object,
    },
    Create(PendingCreation),
    /// The uid is that of the object which the user has seen.
    Delete {
        kind: Kind,
        uid: String,
    },
    SetUnschedulable(bool),
    Drain(PendingDrain),
    Undo {
        request: Box<HistoryRequest>,
        plan: UndoPlan,
    },
}

/// The object of the view.
struct ViewedObject {
    session: Session,
    kind: Kind,
    object: Arc<Object>,
}

/// Carries out one message from the browser.
pub(super) async fn run(
    data: &Arc<ClusterData>,
    route: &Route,
    form: &str,
    state: &mut PageState,
) -> Result<()> {
    let subject = || {
        let ViewSubject { kind, object } =
            PageFrame::new(data, route).subject().ok().context("the object is gone")?;
        anyhow::Ok(ViewedObject { session: data.session.in_namespace_of(&object), kind, object })
    };
    let action = serde_json::from_str::<PageAction>(form)?;
    // Input for the terminal leaves the dialog and the notice open.
    if let PageAction::Terminal { input } = action {
        return state.stream.send(input).await;
    }
    let pending = state.pending.take();
    state.notice = None;
    match action {
        PageAction::Scale { replicas } => {
            state.pending =
                Some(PendingWrite::Scale(replicas.parse().context("replicas must be a whole number")?));
        }
        PageAction::Restart => state.pending = Some(PendingWrite::Restart),
        PageAction::Edit { text } => {
            state.pending = Some(subject()?.try_edit(&text, state.edited.as_deref()).await?)
        }
        PageAction::Create { text } => {
            let namespace = PageFrame::new(data, route).chosen_or_home_namespace().to_owned();
            let creation = PendingCreation::plan(&data.session.in_namespace(&namespace), &text).await?;
            state.pending = Some(PendingWrite::Create(creation));
        }
        PageAction::Delete => {
            let ViewedObject { kind, object, .. } = subject()?;
            state.pending = Some(PendingWrite::Delete { kind, uid: object.uid().to_owned() });
        }
        PageAction::Cordon => state.pending = Some(PendingWrite::SetUnschedulable(true)),
        PageAction::Uncordon => state.pending = Some(PendingWrite::SetUnschedulable(false)),
        PageAction::Drain => {
            let planned = PendingDrain::plan(&data.session, subject()?.object.name()).await?;
            state.pending = Some(PendingWrite::Drain(planned));
        }
        PageAction::Undo { kind, ns, name, to } => {
            let kind = match kind.as_str() {
                "" => None,
                word => Some(PageFrame::new(data, route).kind(word).ok().context("the kind is gone")?),
            };
            let request = data.session.in_namespace(&ns).history_request(kind, &name, Some(&to))?;
            let plan = data.session.plan_undo(&request).await?;
            state.pending = Some(PendingWrite::Undo { request: request.into(), plan });
        }
        PageAction::Confirm => {
            let outcome = match pending {
                None => return Ok(()),
                Some(PendingWrite::Scale(replicas)) => subject()?.scale(replicas).await,
                Some(PendingWrite::Restart) => subject()?.restart().await,
                Some(PendingWrite::Create(creation)) => creation.carry_out(&data.session).await,
                Some(PendingWrite::Delete { uid, .. }) => subject()?.delete(uid).await,
                Some(PendingWrite::SetUnschedulable(is_cordoned)) => subject()?.cordon(is_cordoned).await,
                Some(PendingWrite::Drain(planned)) => planned.carry_out(&data.session).await,
                Some(PendingWrite::Undo { request, plan }) => carry_out(&data.session, &request, plan).await,
                Some(PendingWrite::Edit { object, .. }) => {
                    state.edited = Some(subject()?.update(object, state.edited.as_deref()).await?.into());
                    Ok("Saved.".to_owned())
                }
            };
            data.refresh();
            state.notice = Some(ActionOutcome::Done(outcome?));
        }
        PageAction::Shell { command } => {
            let ViewedObject { session, object, .. } = subject()?;
            state.stream =
                PodStream::open_terminal(&session, &object, route.get("container"), &command).await?;
        }
        PageAction::Dismiss | PageAction::Terminal { .. } => {}
    }
    Ok(())
}

impl ViewedObject {
    async fn scale(&self, replicas: u32) -> Result<String> {
        workloads::set_replicas(&self.session, self.kind, self.object.name(), replicas).await?;
        Ok(format!("Scaled {} to {replicas}.", self.object.name()))
    }

    async fn restart(&self) -> Result<String> {
        workloads::restart(&self.session, self.kind, self.object.name()).await?;
        Ok(format!("Restarting {}.", self.object.name()))
    }

    async fn delete(&self, uid: String) -> Result<String> {
        let params = DeleteParams { uid, ..DeleteParams::default() };
        self.session.client.delete(self.kind, self.object.namespace(), self.object.name(), &params).await?;
        Ok(format!("Deleted {}.", self.object.name()))
    }

    async fn cordon(&self, is_cordoned: bool) -> Result<String> {
        drain::set_unschedulable(&self.session, self.object.name(), is_cordoned).await?;
        Ok(format!("{} {}.", if is_cordoned { "Cordoned" } else { "Uncordoned" }, self.object.name()))
    }

    /// Checks the editor's text by a dry run. `base` is the object that the editor began with.
    async fn try_edit(self, text: &str, base: Option<&Object>) -> Result<PendingWrite> {
        let parsed = manifest::parse_value(text, Some(self.kind)).map_err(|why| anyhow!(why))?;
        ensure!(parsed.duplicates.is_empty(), "{} appears twice: keep one", parsed.duplicates.join(", "));
        let Value::Object(fields) = parsed.value else { return Err(anyhow!("expected an object in YAML")) };
        let object = Object::from_map(fields);
        let is_same = object.namespace() == self.object.namespace() && object.name() == self.object.name();
        ensure!(is_same, "metadata.name and metadata.namespace cannot change");
        let session = self.session.with_dry_run();
        let result = Self { session, ..self }.update(object.clone(), base).await?;
        Ok(PendingWrite::Edit { object, result })
    }

    /// Replaces the object, unless somebody has changed more than its status since `base`.
    async fn update(&self, mut object: Object, base: Option<&Object>) -> Result<Object> {
        let present = self.session.client.get(self.kind, &self.session.namespace, object.name()).await?;
        // A pasted manifest has no version. It gets that of `base`, or it would overwrite other people's changes.
        if let Some(base) = base
            && object.resource_version().is_empty()
        {
            RESOURCE_VERSION.copy(base, &mut object);
        }
        let is_unchanged = |base: &Object| {
            base.resource_version() == object.resource_version() && content(base) == content(&present)
        };
        if base.is_some_and(is_unchanged) {
            RESOURCE_VERSION.copy(&present, &mut object);
        }
        pod::STATUS.copy(&present, &mut object);
        match self.session.client.update(self.kind, &object).await {
            Err(error) if error.reason == Reason::Conflict => {
                Err(anyhow!("somebody has changed it meanwhile: copy your text, and reload"))
            }
            outcome => Ok(outcome?),
        }
    }
}

async fn carry_out(session: &Session, request: &HistoryRequest, mut plan: UndoPlan) -> Result<String> {
    undo::renew_preconditions(&mut plan, session.plan_undo(request).await?)?;
    let mut errors = Vec::new();
    let mut failed = Vec::new();
    for step in &plan.steps {
        let outcome = match undo::check_needs(step, &failed) {
            Ok(()) => undo::execute(session, step).await,
            refusal => refusal,
        };
        if let Err(error) = outcome {
            failed.push(step);
            errors.push(format!("{}: {}", undo::object_reference(&step.target), format_error(&error)));
        }
    }
    ensure!(
        errors.is_empty(),
        "{} of {} writes failed. {}",
        errors.len(),
        plan.steps.len(),
        errors.join("; ")
    );
    Ok("Taken back.".to_owned())
}

/// The YAML that the editor shows.
pub(super) fn editable_text(object: &Object) -> String {
    let mut object = without_managed_fields(object.clone());
    pod::STATUS.remove(&mut object);
    printable_yaml(&object.into_value())
}

/// The YAML of [`editable_text`] without the counters that every write changes, for comparisons.
pub(super) fn content(object: &Object) -> String {
    let mut object = object.clone();
    RESOURCE_VERSION.remove(&mut object);
    GENERATION.remove(&mut object);
    editable_text(&object)
}
