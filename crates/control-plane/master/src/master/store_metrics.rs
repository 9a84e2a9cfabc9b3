//! The `xebec_*` metrics of a master's store and certificates. They are read at the scrape.

use std::fmt;
use std::sync::{Arc, Weak};

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use xebec_raft::StoreStatistics;

use super::{MasterContext, volume_metrics};
use crate::admin::kubeconfig_expires_at;
use crate::pki::expires_at;
use crate::services::cluster::last_backup_time;

/// Weak, because the master owns the registry.
#[derive(Debug)]
struct StoreMetrics(Weak<MasterContext>);

pub(super) fn register(master: &Arc<MasterContext>) {
    master
        .api
        .prometheus_metrics()
        .registry()
        .register_collector(Box::new(StoreMetrics(Arc::downgrade(master))));
}

impl Collector for StoreMetrics {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let Some(master) = self.0.upgrade() else { return Ok(()) };
        let StoreStatistics { report, limit_bytes, lag, leader_changes, syncs, sync_time } =
            master.node.statistics();
        let leadership = master.node.leadership().borrow().clone();
        let state = master.node.state();
        let backups = xebec_volume_operations::overview(&state, master.now());
        let mut add = |name: &str, help: &str, metric: &dyn EncodeMetric| {
            metric.encode(encoder.encode_descriptor(name, help, None, metric.metric_type())?)
        };
        for (name, help, value) in [
            (
                "xebec_raft_has_leader",
                "Whether this master knows a leader",
                leadership.leader.is_some().into(),
            ),
            ("xebec_raft_is_leader", "Whether this master leads", leadership.leading.is_some().into()),
            ("xebec_raft_term", "The current term", report.term),
            ("xebec_raft_voters", "Masters with a vote", report.voters.len() as u64),
            (
                "xebec_raft_differing_voters",
                "Voters with other objects than this master",
                report.differing_voters.into(),
            ),
            ("xebec_raft_rebuilding", "Whether this master gets its data anew", report.is_rebuilding.into()),
            ("xebec_raft_applied_index", "The last applied entry", report.applied_index),
            ("xebec_raft_lag_entries", "Entries that another master has applied and this one has not", lag),
            ("xebec_store_object_bytes", "The size of all objects", state.object_bytes()),
            ("xebec_store_quota_bytes", "This master's quota for all objects", report.quota_bytes),
            ("xebec_store_limit_bytes", "The size of all objects from which growth is refused", limit_bytes),
            ("xebec_store_folder_bytes", "The size of the data folder", report.folder_bytes),
            ("xebec_store_free_bytes", "The free space on the disk of the data folder", report.free_bytes),
            (
                "xebec_backup_last_timestamp_seconds",
                "When a master last sent a whole backup, or 0",
                last_backup_time(&state),
            ),
            ("xebec_backup_claims", "Claims that are backed up on the schedule", backups.claims.into()),
            (
                "xebec_backup_unprotected_claims",
                "Those of them that have no good and recent backup",
                backups.unprotected_claims.into(),
            ),
            (
                "xebec_backup_problems",
                "Scheduled backups that have failed or are overdue",
                backups.problems.len() as u64,
            ),
        ] {
            add(name, help, &ConstGauge::new(value as f64))?;
        }
        let running_write = report.write_millis as f64 / 1e3;
        add(
            "xebec_log_running_write_seconds",
            "How long the running write has taken",
            &ConstGauge::new(running_write),
        )?;
        add(
            "xebec_raft_leader_changes",
            "Leaders that this master has seen",
            &ConstCounter::new(leader_changes),
        )?;
        add("xebec_log_syncs", "Batches that the log has written", &ConstCounter::new(syncs))?;
        add(
            "xebec_log_sync_seconds",
            "The time that those took",
            &ConstCounter::new(sync_time.as_secs_f64()),
        )?;
        volume_metrics::encode(&state, &mut encoder)?;
        encode_certificate_ends(&master, &mut encoder)
    }
}

fn encode_certificate_ends(master: &MasterContext, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
    let name = "xebec_certificate_expiration_timestamp_seconds";
    let help = "When a certificate expires";
    let keys = master.keys();
    let mut family = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
    let [client_port, peer_port] = master.ports.each_ref().map(|port| port.certificate.expires_at());
    for (certificate, end) in [
        ("ca", expires_at(keys.authority().der())),
        ("server-ca", expires_at(keys.server_authority().der())),
        ("client-port", client_port),
        ("peer-port", peer_port),
        ("admin-kubeconfig", kubeconfig_expires_at(&master.config, &keys)),
    ] {
        let Some(end) = end else { continue };
        ConstGauge::new(end).encode(family.encode_family(&[("certificate", certificate)])?)?;
    }
    Ok(())
}
