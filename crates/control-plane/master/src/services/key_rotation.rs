//! Begins a rotation of the cluster's keys, describes it, and retires the old CA of the servers. The old CA is retired
//! only if no node or pod would lose its access.

use jiff::{SignedDuration, Timestamp};
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::excerpt::list_names;
use xebec_apimachinery::object::Object;
use xebec_apiserver::store::decode_entry;
use xebec_controllers::is_node_ready;
use xebec_model::well_known::ACCOUNT_TOKEN_SECRET;
use xebec_model::{container_status, pod, secret};
use xebec_raft::proto::v1::RotationStatus;
use xebec_state::{Operation, State, TransactionReply, json_scan};

use super::cluster::api_error;
use crate::master::MasterContext;
use crate::pki::{ClusterKeys, KeyGeneration, KeyRotation, RotationStep, SealingKey, check_clock};
use crate::tokens;

impl MasterContext {
    /// Does nothing while a rotation is in progress.
    pub(super) async fn begin_rotation(&self, overlap: SignedDuration) -> Result<(), ApiError> {
        self.node.barrier().await.map_err(api_error)?;
        if KeyRotation::read(&self.node.state()).is_some() {
            return Ok(());
        }
        check_clock(self.now()).map_err(conflict)?;
        let name = uuid::Uuid::new_v4().to_string();
        let now = self.now();
        let begin = KeyGeneration::create(&name, now)
            .and_then(|new| KeyRotation::begin(&new, &SealingKey::new(&self.sealing_key)?, overlap, now));
        self.node.propose(&begin.map_err(internal_error)?).await.map_err(api_error)?;
        tracing::info!("began to rotate the cluster's keys");
        Ok(())
    }

    pub(super) fn rotation_status(&self) -> RotationStatus {
        let state = self.node.state();
        let Some(rotation) = KeyRotation::read(&state) else {
            return RotationStatus { progress: String::new(), advice: advice_after_rotation(&state) };
        };
        let step = match rotation.step {
            RotationStep::Trust => "1/4: the masters accept the new keys too",
            RotationStep::Sign => "2/4: the masters sign with the new keys",
            RotationStep::Renew => "3/4: nodes and pods get new certificates and tokens",
            RotationStep::Refuse => "4/4: the masters refuse the old keys",
        };
        let members = self.node.members().into_iter();
        let missing: Vec<_> =
            members.filter(|it| !rotation.followers.contains(&it.raft_id)).map(|it| it.member.name).collect();
        let progress = if missing.is_empty() {
            format!("{step}, until {:.0}", rotation.step_end())
        } else {
            format!("{step}; waiting for master {}", missing.join(", "))
        };
        RotationStatus { progress, advice: Vec::new() }
    }

    pub(super) async fn retire_old_ca(&self, force: bool) -> Result<(), ApiError> {
        self.node.barrier().await.map_err(api_error)?;
        let state = self.node.state();
        let is_rotating = || conflict("a rotation is in progress: wait for its end");
        if KeyRotation::read(&state).is_some() {
            return Err(is_rotating());
        }
        let keys = ClusterKeys::load(&state, &self.sealing_key).map_err(internal_error)?;
        let rotated_at = keys.and_then(|keys| keys.server_ca_replaced_at());
        let rotated_at = rotated_at.ok_or_else(|| conflict("the masters already use the newest CA"))?;
        if !force {
            let why = "these nodes are not ready, and may not know the new CA";
            refuse_if_any(&state, "nodes", |node| !is_node_ready(node), why, "start them").await?;
            let why = "these pods run since before the rotation, and may trust only the old CA";
            refuse_if_any(&state, "pods", move |pod| may_have_old_ca(pod, rotated_at), why, "restart them")
                .await?;
        }
        let mut transaction = KeyRotation::retire_server_ca();
        // A join token names the CA of the servers.
        let join_tokens = tokens::list(&state, self.now());
        transaction.operations.extend(join_tokens.iter().map(|(id, _)| Operation::Delete(tokens::key(id))));
        match self.node.propose(&transaction).await.map_err(api_error)? {
            TransactionReply::Applied { .. } => Ok(()),
            TransactionReply::Refused(_) => Err(is_rotating()),
        }
    }
}

/// Most programs read `ca.crt` once. Xebec's own read it for each connection.
fn may_have_old_ca(pod: &Object, rotated_at: Timestamp) -> bool {
    let statuses =
        pod::status::CONTAINER_STATUSES.get(pod).chain(pod::status::INIT_CONTAINER_STATUSES.get(pod));
    let mut starts = statuses.filter_map(|status| container_status::state::running::STARTED_AT.find(status));
    !pod::runs_only_system_image(pod)
        && pod::spec::AUTOMOUNT_SERVICE_ACCOUNT_TOKEN.find(pod) != Some(false)
        && starts.any(|started_at| started_at.as_second() < rotated_at.as_second())
}

async fn refuse_if_any(
    state: &State,
    resource: &'static str,
    is_affected: impl Fn(&Object) -> bool + Send + 'static,
    why: &str,
    cure: &str,
) -> Result<(), ApiError> {
    let state = state.clone();
    // Decoding every pod would delay Raft, whose thread serves this call.
    let search = tokio::task::spawn_blocking(move || {
        let objects = state.list(resource, None);
        let affected = objects.filter(|(_, _, entry)| decode_entry(entry).is_some_and(|it| is_affected(&it)));
        affected
            .map(|(namespace, name, _)| format!("{namespace}/{name}").trim_start_matches('/').into())
            .collect()
    });
    let names: Vec<String> = search.await.map_err(internal_error)?;
    if names.is_empty() {
        return Ok(());
    }
    Err(conflict(format!("{why}: {}: {cure}, or use --force", list_names(&names))))
}

fn advice_after_rotation(state: &State) -> Vec<String> {
    let secret_type = |value| json_scan::plain_text(value, secret::TYPE.path().iter().copied());
    let secrets = state.list("secrets", None);
    let tokens =
        secrets.filter(|(_, _, entry)| secret_type(&entry.value) == Some(ACCOUNT_TOKEN_SECRET)).count();
    let mut advice = vec![
        "Each master has renewed its admin kubeconfig. Copy it again, and give users new certificates.".to_owned(),
        "Take a new backup: after the restore of an earlier one, every node needs a join token.".to_owned(),
        "Restart the pods whose programs read their token only once.".to_owned(),
        "The masters still present certificates of the old CA, which running programs trust. Once those have \
         restarted, run `xebec rotate-keys --retire-old-ca`."
            .to_owned(),
    ];
    advice.extend((tokens > 0).then(|| {
        format!("Tokens in Secrets stay valid until you delete those: {tokens} have the type {ACCOUNT_TOKEN_SECRET}.")
    }));
    advice
}

fn conflict(why: impl ToString) -> ApiError {
    ApiError::new(Reason::Conflict, why.to_string())
}

#[allow(clippy::needless_pass_by_value, reason = "an argument of map_err")]
fn internal_error(error: impl std::error::Error) -> ApiError {
    ApiError::new(Reason::InternalError, error.to_string())
}

#[cfg(test)]
mod tests {
    use xebec_json::{Value, json};

    use super::*;

    #[test]
    fn foreign_sidecar_of_a_system_pod_may_have_the_old_ca() {
        let check = |init_containers: Value, rotated_at: &str| {
            let pod = json!({
                "spec": {"containers": [{"image": "xebec.local/system:1"}], "initContainers": init_containers},
                "status": {"containerStatuses": [{"state": {"running": {"startedAt": "2026-01-02T00:00:00Z"}}}]},
            });
            may_have_old_ca(&Object::from_typed(&pod), rotated_at.parse().expect("a time"))
        };
        let sidecar = json!([{"image": "mesh", "restartPolicy": "Always"}]);
        assert!(check(sidecar.clone(), "2026-01-03T00:00:00Z"));
        assert!(!check(sidecar, "2026-01-01T00:00:00Z"));
        assert!(!check(json!([]), "2026-01-03T00:00:00Z"));
    }
}
