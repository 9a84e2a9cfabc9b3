//! The folders of local-path volumes. Only its node knows a folder, and only a master knows all PersistentVolumes, so
//! each answer joins both.

use std::collections::{BTreeMap, HashSet};
use std::path::{Path, PathBuf};
use std::time::Duration;

use futures::{StreamExt as _, stream};
use tokio::time::timeout;
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::object::Object;
use xebec_apimachinery::time::rfc3339;
use xebec_model::persistent_volume::{KIND as VOLUMES, spec, status};
use xebec_model::storage::capacity_bytes;
use xebec_model::{VolumePhase, node, persistent_volume_claim};
use xebec_node_rpc::v1::ListFoldersRequest;
use xebec_node_rpc::v1::folders_client::FoldersClient;
use xebec_rpc::v1::volume_folder::State as FolderState;
use xebec_rpc::v1::{ListVolumesResponse, PurgeVolumeRequest, VolumeCopy, VolumeFolder};
use xebec_state::State;
use xebec_volume_records::local_path::{local_path_node_label, node_label};
use xebec_volume_records::replication::{CopyState, ReplicatedVolume};
use xebec_volume_records::volume_backup::BackupStatus;

use crate::pipeline::refused;
use crate::store::lookup;
use crate::{AccessRequest, ApiServer, RequestContext, long_work};

/// Includes the time that a node waits for the sizes.
const NODE_TIMEOUT: Duration = Duration::from_secs(4);
const PARALLEL_NODES: usize = 128;

/// The folders of each node, or why it has not listed them, by the node's name.
pub type FolderListings = BTreeMap<String, Result<Vec<VolumeFolder>, String>>;

/// The PersistentVolumes that are folders of a host.
pub(crate) struct HostVolumes(Vec<HostVolume>);

struct HostVolume {
    /// Its `node` is the [`node_label`], and empty for a volume that was made by hand.
    row: VolumeFolder,
    path: PathBuf,
}

impl HostVolumes {
    pub(crate) fn read(state: &State) -> Self {
        long_work::run(true, || Self::new(lookup::list(state, VOLUMES.plural, None)))
    }

    fn new(volumes: impl Iterator<Item = Object>) -> Self {
        let read = |volume: Object| {
            let path = spec::local::PATH.find(&volume).or(spec::host_path::PATH.find(&volume))?;
            let is_bound = status::PHASE.is(&volume, VolumePhase::Bound);
            let row = VolumeFolder {
                volume: volume.name().to_owned(),
                node: node_label(&volume).to_owned(),
                path: path.to_owned(),
                state: if is_bound { FolderState::Bound } else { FolderState::Released }.into(),
                namespace: spec::claim_ref::NAMESPACE.get(&volume).to_owned(),
                claim: spec::claim_ref::NAME.get(&volume).to_owned(),
                claim_uid: spec::claim_ref::UID.get(&volume).to_owned(),
                capacity_bytes: u64::try_from(capacity_bytes(&volume)).unwrap_or(u64::MAX),
                last_backup: BackupStatus::from_volume(&volume)
                    .last
                    .map(|it| rfc3339(it.time))
                    .unwrap_or_default(),
                ..VolumeFolder::default()
            };
            Some(match ReplicatedVolume::from_volume(&volume) {
                Some(stored) => describe_copies(&stored, &row),
                None => vec![HostVolume { row, path: path.into() }],
            })
        };
        let mut volumes = Vec::from_iter(volumes.filter_map(read).flatten());
        volumes.sort_by(|one, other| one.path.cmp(&other.path));
        Self(volumes)
    }

    /// The volumes that are a folder of a node, or a part of it. One that was made by hand counts on every node.
    pub(crate) fn within<'a>(
        &'a self,
        node: &str,
        folder: &'a str,
    ) -> impl Iterator<Item = &'a VolumeFolder> {
        let label = local_path_node_label(node);
        let first = self.0.partition_point(|volume| volume.path < Path::new(folder));
        let below = self.0[first..].iter().take_while(move |volume| volume.path.starts_with(folder));
        below.map(|volume| &volume.row).filter(move |row| row.node.is_empty() || row.node == label)
    }

    /// The label of a volume's node, or of that of its primary.
    pub(crate) fn node_label(&self, volume: &str) -> Option<&str> {
        let is_own = |row: &&VolumeFolder| row.volume == volume && row.copy.is_none_or(|it| it.is_primary);
        self.provisioned().find(is_own).map(|row| row.node.as_str())
    }

    fn provisioned(&self) -> impl Iterator<Item = &VolumeFolder> {
        self.0.iter().map(|volume| &volume.row).filter(|row| !row.node.is_empty())
    }

    /// A row for each folder, and one for each local-path volume without a folder.
    fn join(&self, listings: FolderListings) -> ListVolumesResponse {
        let mut answer = ListVolumesResponse::default();
        let mut answered = HashSet::new();
        let mut found = HashSet::new();
        for (node, listing) in listings {
            let folders = match listing {
                Ok(folders) => folders,
                Err(error) => {
                    answer.errors.push(format!("the folders of node {node} are unknown: {error}"));
                    continue;
                }
            };
            answered.insert(local_path_node_label(&node));
            for folder in folders {
                let volume = self.within(&node, &folder.path).next();
                found.extend(
                    self.within(&node, &folder.path).map(|row| (row.volume.clone(), row.node.clone())),
                );
                let row = volume.unwrap_or(&folder).clone();
                answer.folders.push(VolumeFolder {
                    node: node.clone(),
                    used_bytes: folder.used_bytes,
                    ..row
                });
            }
        }
        for row in self.provisioned().filter(|row| !found.contains(&(row.volume.clone(), row.node.clone()))) {
            let state =
                if answered.contains(&row.node) { FolderState::Missing } else { FolderState::Unknown };
            answer.folders.push(VolumeFolder { state: state.into(), ..row.clone() });
        }
        answer
            .folders
            .sort_by_cached_key(|it| (it.namespace.clone(), it.claim.clone(), it.kept_until.clone()));
        answer
    }
}

fn describe_copies(stored: &ReplicatedVolume, volume: &VolumeFolder) -> Vec<HostVolume> {
    let primary = stored.record.primary();
    let describe = |side| {
        let member = stored.member(side);
        let path = Path::new(&member.root).join(&volume.volume);
        let state = stored.state(side);
        let copy = VolumeCopy {
            is_primary: side == primary,
            is_current: state == CopyState::Current,
            resync_percent: if let CopyState::Resyncing(percent) = state {
                Some(percent.into())
            } else {
                None
            },
        };
        let node = local_path_node_label(&member.node);
        let row = VolumeFolder { node, path: path.display().to_string(), copy: Some(copy), ..volume.clone() };
        HostVolume { row, path }
    };
    [primary, primary.peer()].map(describe).into()
}

pub(crate) fn node_names(state: &State) -> impl Iterator<Item = String> {
    state.list(node::KIND.plural, None).map(|(_, name, _)| name.to_string())
}

impl ApiServer {
    /// A folder without a claim may be another tenant's, from an earlier namespace of the same name.
    pub(crate) async fn list_volume_folders(
        &self,
        ctx: &RequestContext,
        namespace: &str,
    ) -> Result<ListVolumesResponse, ApiError> {
        let access = AccessRequest::new("list", "", persistent_volume_claim::KIND.plural, namespace, "");
        let _slot = self.user_slots().acquire_large_slot(ctx, true).await?;
        self.authorize_by_role(ctx, &access).await?;
        let state = self.state();
        let sees_all =
            self.authorizer().allows_by_role(&state, &ctx.user, &AccessRequest { namespace: "", ..access });
        let volumes = HostVolumes::read(&state);
        let own = volumes
            .provisioned()
            .filter(|row| row.namespace == namespace && row.state() == FolderState::Bound);
        let (own_volumes, own_nodes): (HashSet<_>, HashSet<_>) =
            own.map(|row| (&row.volume, &row.node)).unzip();
        let nodes =
            node_names(&state).filter(|node| sees_all || own_nodes.contains(&local_path_node_label(node)));
        let nodes = Vec::from_iter(nodes);

        let request = ListFoldersRequest { namespace: namespace.to_owned(), with_sizes: true };
        let mut answer = volumes.join(self.ask_for_folders(nodes, &request).await);
        answer.folders.retain(|row| namespace.is_empty() || row.namespace == namespace);
        answer.folders.retain(|row| sees_all || own_volumes.contains(&row.volume));
        Ok(answer)
    }

    pub(crate) async fn purge_volume_folder(
        &self,
        ctx: &RequestContext,
        request: PurgeVolumeRequest,
    ) -> Result<(), ApiError> {
        let name = Path::new(&request.path).file_name().and_then(|name| name.to_str()).unwrap_or_default();
        self.authorize_by_role(ctx, &AccessRequest::new("delete", "", VOLUMES.plural, "", name)).await?;
        if let Some(user) = HostVolumes::read(&self.state()).within(&request.node, &request.path).next() {
            let message = format!(
                "the PersistentVolume {} has this folder: delete its claim and it first",
                user.volume
            );
            return Err(ApiError::new(Reason::Conflict, message));
        }
        tracing::info!(user = ctx.user.name, ?request, "purging the folder of a volume");
        let channel = self.outbound().node_channel(&request.node).await?;
        let purged = FoldersClient::new(channel).purge(request).await;
        purged.map(drop).map_err(|status| ApiError::new(Reason::Conflict, status.message()))
    }

    /// The folders of every node.
    pub async fn ask_all_for_folders(&self, request: &ListFoldersRequest) -> FolderListings {
        let nodes = Vec::from_iter(node_names(&self.state()));
        self.ask_for_folders(nodes, request).await
    }

    pub(crate) async fn ask_for_folders(
        &self,
        nodes: Vec<String>,
        request: &ListFoldersRequest,
    ) -> FolderListings {
        let ask = |node: String| async move {
            let listing = timeout(NODE_TIMEOUT, self.ask_node_for_folders(&node, request.clone())).await;
            let too_slow = |_| Err(format!("no answer within {NODE_TIMEOUT:?}"));
            (node, listing.unwrap_or_else(too_slow))
        };
        stream::iter(nodes).map(ask).buffer_unordered(PARALLEL_NODES).collect().await
    }

    async fn ask_node_for_folders(
        &self,
        node: &str,
        request: ListFoldersRequest,
    ) -> Result<Vec<VolumeFolder>, String> {
        let channel = self.outbound().node_channel(node).await.map_err(|error| error.message)?;
        let answer = FoldersClient::new(channel).list(request).await;
        Ok(answer.map_err(|status| status.message().to_owned())?.into_inner().folders)
    }

    /// A node's own rights to its volumes do not count.
    pub async fn authorize_by_role(
        &self,
        ctx: &RequestContext,
        access: &AccessRequest<'_>,
    ) -> Result<(), ApiError> {
        ctx.audit.record_target(access, "v1");
        self.store().barrier().await?;
        if !self.authorizer().allows_by_role(&self.state(), &ctx.user, access) {
            return Err(refused(ctx, access));
        }
        ctx.audit.record_authorization(true);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use xebec_json::json;
    use xebec_volume_records::local_path::LOCAL_PATH_NODE;

    use super::*;

    #[test]
    fn each_folder_and_each_volume_has_a_row() {
        let volumes = [
            ("a", "n1", "/v/a", "Bound"),
            ("retained", "n1", "/v/retained", "Released"),
            ("by-hand", "", "/v/rescued/part", "Bound"),
            ("unrelated", "", "/v/a-b", "Bound"),
            ("unused", "n1", "/v/unused", "Bound"),
            ("far", "n2", "/v/far", "Bound"),
        ];
        let volumes = volumes.map(|(name, node, path, phase)| {
            Object::from_typed(&json!({"metadata": {"name": name, "labels": {LOCAL_PATH_NODE: node}},
                "spec": {"local": {"path": path}}, "status": {"phase": phase}}))
        });
        let folders = ["a", "retained", "rescued", "far"].map(|name| VolumeFolder {
            volume: name.to_owned(),
            path: format!("/v/{name}"),
            state: FolderState::Orphaned.into(),
            ..VolumeFolder::default()
        });
        let listings =
            [("n1".to_owned(), Ok(folders.to_vec())), ("n2".to_owned(), Err("no answer".to_owned()))];
        let answer = HostVolumes::new(volumes.into_iter()).join(listings.into());
        let rows = answer.folders.iter().map(|it| format!("{} {} {:?}", it.volume, it.node, it.state()));
        assert_eq!(
            Vec::from_iter(rows),
            [
                "a n1 Bound",
                "retained n1 Released",
                "by-hand n1 Bound",
                "far n1 Orphaned",
                "far n2 Unknown",
                "unused n1 Missing"
            ]
        );
        assert_eq!(answer.errors, ["the folders of node n2 are unknown: no answer"]);
    }
}
