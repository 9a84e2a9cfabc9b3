//! The DRBD devices that this node has made since its boot, for the parts that use them. [`crate::replication`] changes them.
//!
//! Each has a file below `/run`. Like the device, that outlives the agent and ends with the boot. It can also be written
//! when the disk of the volume has failed.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{fs, io};

use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use xebec_files::{create_folder, if_found, write_without_sync};
use xebec_runtime::VolumeLink;

const STATE_FOLDER: &str = "/run/xebec-drbd";

/// What a copy remembers on its disk.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CopyIdentity {
    /// The name of its PersistentVolume. An undo gives the folder to another one.
    pub(crate) volume: String,
    /// Its TCP port, and the minor number of its device.
    pub(crate) number: u16,
    pub(crate) private_key: [u8; 32],
    /// See [`xebec_replication::CopyFacts::saved_epoch`].
    pub(crate) epoch: u64,
    /// It connects to no other node. A restored record may name one whose copy has been replaced since.
    pub(crate) peer_node: String,
    /// The length of the image before a growth, until DRBD has moved its metadata to the new end.
    pub(crate) earlier_bytes: Option<u64>,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ReplicatedDevice {
    pub(crate) folder: PathBuf,
    pub(crate) identity: CopyIdentity,
    /// Tells a disk that has failed from one whose attach has not ended.
    pub(crate) is_attached: bool,
    /// Pods may mount it.
    pub(crate) is_open: bool,
    /// The addresses of its last connection.
    pub(crate) link: Option<VolumeLink>,
}

impl ReplicatedDevice {
    pub(crate) fn path(&self) -> PathBuf {
        format!("/dev/drbd{}", self.identity.number).into()
    }

    /// What both copies have room for.
    pub(crate) fn size_bytes(&self) -> io::Result<u64> {
        let sectors = fs::read_to_string(format!("/sys/block/drbd{}/size", self.identity.number))?;
        Ok(sectors.trim().parse::<u64>().map_err(io::Error::other)? * 512)
    }
}

/// By the name of the volume.
pub(crate) type DeviceTable = BTreeMap<String, ReplicatedDevice>;

#[derive(Clone, Default)]
pub(crate) struct ReplicatedDevices(watch::Sender<DeviceTable>);

impl ReplicatedDevices {
    /// Finds the devices whose folders are below `root`. One whose file cannot be read is attached anew.
    pub(crate) fn load(root: &Path) -> Self {
        Self::load_from(Path::new(STATE_FOLDER), root)
    }

    fn load_from(state_folder: &Path, root: &Path) -> Self {
        let files = fs::read_dir(state_folder).into_iter().flatten().flatten();
        let named = files.filter_map(|file| {
            let device: ReplicatedDevice = serde_json::from_slice(&fs::read(file.path()).ok()?).ok()?;
            let name = device.identity.volume.clone();
            (file.file_name() == *name && device.folder.starts_with(root)).then_some((name, device))
        });
        Self(watch::Sender::new(named.collect()))
    }

    pub(crate) fn get(&self, volume: &str) -> Option<ReplicatedDevice> {
        self.0.borrow().get(volume).cloned()
    }

    pub(crate) fn list(&self) -> Vec<ReplicatedDevice> {
        self.0.borrow().values().cloned().collect()
    }

    pub(crate) fn subscribe(&self) -> watch::Receiver<DeviceTable> {
        self.0.subscribe()
    }

    pub(crate) fn put(&self, device: &ReplicatedDevice) -> io::Result<()> {
        create_folder(Path::new(STATE_FOLDER))?;
        write_without_sync(
            &Path::new(STATE_FOLDER).join(&device.identity.volume),
            &serde_json::to_vec(device)?,
        )?;
        self.announce(device);
        Ok(())
    }

    /// Changes a device only for this process.
    pub(crate) fn announce(&self, device: &ReplicatedDevice) {
        let volume = device.identity.volume.clone();
        self.0.send_if_modified(|table| table.insert(volume, device.clone()).as_ref() != Some(device));
    }

    pub(crate) fn remove(&self, volume: &str) -> io::Result<()> {
        if_found(fs::remove_file(Path::new(STATE_FOLDER).join(volume)))?;
        self.0.send_modify(|table| drop(table.remove(volume)));
        Ok(())
    }
}

#[cfg(test)]
mod tests;
