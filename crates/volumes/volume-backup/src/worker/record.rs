//! A backup as a snapshot of restic. Its one path is `/NAMESPACE/CLAIM`, and tags have the rest, as `KEY=VALUE`.

use std::path::PathBuf;

use anyhow::Result;
use rustic_core::jiff::Timestamp;
use rustic_core::jiff::tz::TimeZone;
use rustic_core::repofile::SnapshotFile;
use xebec_rpc::v1::VolumeBackup;

use super::repository::PlainError as _;

/// Snapshots of any other host are left alone.
const HOST: &str = "xebec";

pub(super) fn root_path(backup: &VolumeBackup) -> PathBuf {
    format!("/{}/{}", backup.namespace, backup.claim).into()
}

pub(super) fn write(backup: &VolumeBackup) -> Result<SnapshotFile> {
    let mut snapshot = SnapshotFile { tree: backup.tree_id.parse().plain()?, ..SnapshotFile::default() };
    snapshot.paths.add(root_path(backup).display().to_string());
    let summary = snapshot.summary.get_or_insert_default();
    summary.total_bytes_processed = backup.size_bytes;
    summary.data_added_packed = backup.added_bytes;
    snapshot.hostname = HOST.to_owned();
    snapshot.time = backup.time.parse::<Timestamp>()?.to_zoned(TimeZone::UTC);
    snapshot.description = Some(backup.inconsistency.clone()).filter(|cause| !cause.is_empty());
    snapshot.tags.add(format!("class={}", backup.storage_class));
    snapshot.tags.add(format!("capacity={}", backup.capacity_bytes));
    snapshot.tags.add(format!("block={}", backup.is_block));
    snapshot.tags.add(format!("consistent={}", backup.inconsistency.is_empty()));
    snapshot.tags.add(format!("pause-ms={}", backup.pause_millis));
    snapshot.tags.add(format!("namespace-uid={}", backup.namespace_uid));
    snapshot.tags.add(format!("cluster={}", backup.cluster_id));
    snapshot.tags.add(format!("claim-uid={}", backup.claim_uid));
    snapshot.tags.add(format!("origin-uid={}", backup.origin_uid));
    snapshot.tags.add(format!("sequence={}", backup.sequence));
    snapshot.tags.add(format!("earlier-volumes={}", backup.earlier_volumes));
    snapshot.tags.add(format!("moves={}", backup.moves));
    snapshot.tags.add(format!("accepts-inconsistency={}", backup.accepts_inconsistency));
    Ok(snapshot)
}

/// `None` for a foreign snapshot. The ID is left out.
pub(super) fn read(snapshot: &SnapshotFile) -> Option<VolumeBackup> {
    if snapshot.hostname != HOST {
        return None;
    }
    let tag = |key: &str| snapshot.tags.iter().find_map(|tag| tag.strip_prefix(key)?.strip_prefix('='));
    let (namespace, claim) = snapshot.paths.iter().next()?.strip_prefix('/')?.split_once('/')?;
    let summary = snapshot.summary.clone().unwrap_or_default();
    Some(VolumeBackup {
        id: String::new(),
        tree_id: snapshot.tree.to_hex().to_string(),
        namespace: namespace.to_owned(),
        claim: claim.to_owned(),
        time: snapshot.time.timestamp().to_string(),
        size_bytes: summary.total_bytes_processed,
        added_bytes: summary.data_added_packed,
        inconsistency: snapshot.description.clone().unwrap_or_default(),
        pause_millis: tag("pause-ms")?.parse().ok()?,
        storage_class: tag("class")?.to_owned(),
        capacity_bytes: tag("capacity")?.parse().ok()?,
        is_block: tag("block")?.parse().ok()?,
        namespace_uid: tag("namespace-uid")?.to_owned(),
        // The snapshots of release 0.4.0 lack the remaining tags.
        cluster_id: tag("cluster").unwrap_or_default().to_owned(),
        claim_uid: tag("claim-uid").unwrap_or_default().to_owned(),
        origin_uid: tag("origin-uid").unwrap_or_default().to_owned(),
        sequence: tag("sequence").map_or(Ok(0), str::parse).ok()?,
        earlier_volumes: tag("earlier-volumes").map_or(Ok(0), str::parse).ok()?,
        moves: tag("moves").map_or(Ok(0), str::parse).ok()?,
        accepts_inconsistency: tag("accepts-inconsistency") == Some("true"),
        ..VolumeBackup::default()
    })
}
