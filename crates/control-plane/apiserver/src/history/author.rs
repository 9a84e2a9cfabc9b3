//! Decides whether a write belongs in the history, and names its author.

use bytes::Bytes;
use xebec_apimachinery::excerpt::shorten;
use xebec_apimachinery::object::Object;
use xebec_history::{NAMESPACES, SECRETS, is_replaced_by_controller, remembered_form};
use xebec_model::object::metadata::DELETION_TIMESTAMP;
use xebec_model::{condition, pod};
use xebec_state::{ChangeAuthor, Key, json_scan};
use xebec_validation::object_part::ObjectPart;

use crate::pipeline::AdmissionContext;

const MAX_USER_BYTES: usize = 512;
const MAX_CLIENT_BYTES: usize = 64;
/// The kinds that controllers delete routinely, although the objects have no owner. Such deletions are not recorded.
const TRANSIENT_KINDS: [&str; 5] =
    ["CertificateSigningRequest", "Endpoints", "IPAddress", "PodCertificateRequest", "VolumeAttachment"];

/// The author of a write, or `None` if the history does not record it.
pub(crate) fn of_write(
    admission: &AdmissionContext<'_>,
    object: &Object,
    is_deletion: bool,
) -> Option<Box<ChangeAuthor>> {
    let ctx = admission.ctx;
    let kind = admission.target.row.built_in_kind().unwrap_or_default();
    let is_progress = matches!(kind, "Event" | "Lease")
        || !admission.target.part().is_some_and(ObjectPart::is_desired_state);
    // Of the controllers' writes, only deletions of objects that no controller creates again are recorded. So an undo
    // can bring back the content of a deleted namespace.
    let is_loss = || {
        is_deletion
            && !is_replaced_by_controller(object)
            && (!has_ended(kind, object) || goes_with_namespace(admission))
            && !TRANSIENT_KINDS.contains(&kind)
            && (kind, object.name()) != ("ConfigMap", "kube-root-ca.crt")
    };
    let is_by_controller = ctx.fence.is_some();
    if is_progress || ctx.is_internal || ctx.user.node().is_some() || (is_by_controller && !is_loss()) {
        return None;
    }
    let program = ctx.user_agent.as_ref().and_then(|agent| agent.to_str().ok()?.split_whitespace().next());
    Some(Box::new(ChangeAuthor {
        time_ms: admission.settings.clock.now().as_millisecond(),
        user: shorten(ctx.user.name.clone(), MAX_USER_BYTES),
        impersonator: ctx
            .impersonator
            .as_ref()
            .map(|it| shorten(it.name.clone(), MAX_USER_BYTES))
            .unwrap_or_default(),
        client: shorten(program.unwrap_or_default().to_owned(), MAX_CLIENT_BYTES),
        sealed_secret: if is_deletion { seal_secret(admission).unwrap_or_default() } else { Bytes::new() },
    }))
}

/// The stored Secret whose deletion begins with this write.
fn seal_secret(admission: &AdmissionContext<'_>) -> Option<Bytes> {
    if admission.target.row.storage_name() != SECRETS {
        return None;
    }
    let key = admission.target.key();
    let stored = admission.state.get(&key).filter(|entry| !is_terminating(&entry.value))?;
    admission.settings.secret_seal.as_ref()?.seal(&key, &remembered_form(&stored.value)).map(Bytes::from)
}

/// Finished work that goes with its namespace is recorded, so that a plan can say that it leaves it out. A master of
/// release 0.4.0 would run it again.
fn goes_with_namespace(admission: &AdmissionContext<'_>) -> bool {
    let namespace = admission.state.get(&Key::new(NAMESPACES, "", &admission.target.namespace));
    namespace.is_some_and(|entry| is_terminating(&entry.value))
        && (admission.settings.is_upgraded)(admission.state)
}

fn is_terminating(stored: &[u8]) -> bool {
    json_scan::plain_text(stored, DELETION_TIMESTAMP.path().iter().copied()).is_some()
}

/// Whether a Job or a pod has finished. Its cleanup is routine, and no loss.
fn has_ended(kind: &str, object: &Object) -> bool {
    match kind {
        "Job" => ["Complete", "Failed"].into_iter().any(|end| condition::is_true(object, end)),
        "Pod" => pod::is_terminal(object),
        _ => false,
    }
}
