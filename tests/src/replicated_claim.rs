//! Reads where the copies of a replicated claim are, and how far they are trusted.

use anyhow::{Context as _, Result, ensure};
use xebec_json::Value;
use xebec_model::{persistent_volume, persistent_volume_claim};

use crate::guest_cluster::GuestCluster;

/// One copy, by the record in its volume.
#[derive(Clone, Debug)]
pub struct RecordedCopy {
    /// Its node.
    pub node: String,
    /// A word such as `Current`.
    pub standing: String,
    /// The port on which it listens for its peer.
    pub port: u64,
    /// Its DRBD device on that node.
    pub device: String,
    /// Its image on that node.
    pub image: String,
}

/// The primary comes first. The claim is in the namespace `default`.
///
/// # Errors
/// If it has no replicated volume.
pub fn read_copies(cluster: &GuestCluster, claim: &str) -> Result<[RecordedCopy; 2]> {
    let claim = cluster.api.get(persistent_volume_claim::KIND, "default", claim)?;
    let name = claim["spec"]["volumeName"].as_str().context("it is unbound")?;
    let volume = cluster.api.get(persistent_volume::KIND, "", name)?;
    let stored: Value = serde_json::from_str(
        volume["metadata"]["annotations"]["xebec.io/replication"].as_str().unwrap_or_default(),
    )?;
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let sides = if stored["record"]["primary"] == "First" { [0, 1] } else { [1, 0] };
    Ok(sides.map(|side| {
        let member = &stored["members"][side];
        let port = member["port"].as_u64().unwrap_or_default();
        RecordedCopy {
            node: text(&member["node"]),
            standing: text(&stored["record"]["copies"][side]["standing"]),
            port,
            device: format!("/dev/drbd{port}"),
            image: format!("{}/{name}/disk.img", text(&member["root"])),
        }
    }))
}

/// As [`read_copies`], once both are current.
#[must_use]
pub fn wait_for_current_copies(cluster: &GuestCluster, claim: &str) -> [RecordedCopy; 2] {
    cluster.wait_for(&format!("two current copies of {claim}"), || {
        let copies = read_copies(cluster, claim)?;
        ensure!(copies.iter().all(|copy| copy.standing == "Current"), "{copies:?}");
        Ok(copies)
    })
}
