//! `rollout history`: lists the revisions of a workload with their change causes.

use anyhow::{Result, bail};
use xebec_apimachinery::object::Object;
use xebec_json::Value;
use xebec_kinds::resource::Resource;
use xebec_model::field::Parent as _;
use xebec_model::well_known::{CHANGE_CAUSE, POD_TEMPLATE_HASH, REVISION};
use xebec_model::{PodTemplateSpec, controller_revision, pod_template_spec, replica_set, workload};

use crate::output::Output;
use crate::output::printable::printable_yaml;
use crate::session::{Session, reference};

/// The patch directive in a ControllerRevision. It makes the patch replace the whole template.
const DIRECTIVE: &str = "$patch";

/// Lists the revisions, or prints the template of one revision.
pub(super) async fn run(
    session: &Session,
    resource: &'static Resource,
    name: &str,
    revision: i64,
    out: &mut Output,
) -> Result<()> {
    let object = session.client.get(resource, &session.namespace, name).await?;
    let revisions = revisions(session, resource, &object).await?;
    if revision == 0 {
        out.line(reference(resource, name))?;
        out.table(&["REVISION", "CHANGE-CAUSE"], &rows(&revisions))?;
        return Ok(());
    }
    let Some((_, stored)) = revisions.iter().find(|(number, _)| *number == revision) else {
        bail!("unable to find the specified revision");
    };
    out.line(format!("{} with revision #{revision}", reference(resource, name)))?;
    let template = template(stored).map(Value::from).unwrap_or_default();
    out.write_bytes(printable_yaml(&template).as_bytes())?;
    Ok(())
}

fn rows(revisions: &[(i64, Object)]) -> Vec<Vec<String>> {
    let cause = |stored: &Object| stored.annotation(CHANGE_CAUSE).unwrap_or("<none>").to_owned();
    revisions.iter().map(|(number, stored)| vec![number.to_string(), cause(stored)]).collect()
}

/// The pod template of a revision, without labels and directives that the revision added.
pub(super) fn template(stored: &Object) -> Option<PodTemplateSpec> {
    let in_patch = || workload::spec::TEMPLATE.in_json().find(controller_revision::DATA.get(stored));
    let mut template = workload::spec::TEMPLATE.find(stored).or_else(in_patch)?.clone();
    #[allow(clippy::disallowed_methods, reason = "a patch directive is not a field")]
    template.entries_mut().remove(DIRECTIVE);
    pod_template_spec::metadata::LABELS.remove_key(&mut template, POD_TEMPLATE_HASH);
    Some(template)
}

/// Lists the revisions by number, oldest first. They are ReplicaSets for a Deployment, else
/// ControllerRevisions.
pub(super) async fn revisions(
    session: &Session,
    resource: &'static Resource,
    object: &Object,
) -> Result<Vec<(i64, Object)>> {
    let kind = if resource.kind() == "Deployment" { replica_set::KIND } else { controller_revision::KIND };
    let stored = session.list(kind, object.namespace()).await?;
    let owned = stored.into_iter().filter(|stored| stored.controller_uid() == Some(object.uid()));
    let number = |stored: &Object| {
        let annotated = stored.annotation(REVISION).and_then(|text| text.parse().ok());
        annotated.unwrap_or(controller_revision::REVISION.get(stored))
    };
    let mut revisions: Vec<(i64, Object)> = owned.map(|stored| (number(&stored), stored)).collect();
    revisions.sort_by_key(|(number, _)| *number);
    Ok(revisions)
}
