//! Which container has which devices, and which ones the next may get. A reboot ends all allocations, because
//! a device may have another path afterwards.

use std::collections::BTreeSet;
use std::path::Path;
use std::{fs, io};

use serde::{Deserialize, Serialize};
use xebec_files::{boot_id, write_durably};

use super::DeviceError;
use crate::plugins::proto::device_plugin::ContainerAllocateResponse;

/// What one container wants of one resource.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct DeviceRequest {
    pub(super) pod_uid: String,
    pub(super) container: String,
    pub(super) resource: String,
    pub(super) count: usize,
    /// False for an init container that ends before the next container starts.
    pub(super) is_long_running: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct DeviceAllocation {
    pub(super) request: DeviceRequest,
    pub(super) devices: Vec<String>,
    pub(super) edits: ContainerAllocateResponse,
    pub(super) needs_pre_start: bool,
}

#[derive(Default, Serialize, Deserialize)]
pub(super) struct DeviceAllocations {
    boot_id: String,
    pub(super) list: Vec<DeviceAllocation>,
}

/// The devices from which a container gets `count`.
pub(super) struct DeviceCandidates {
    /// Left by the pod's init containers. They come first, because the scheduler counts on their reuse.
    pub(super) inherited: Vec<String>,
    pub(super) free: BTreeSet<String>,
    pub(super) count: usize,
}

impl DeviceAllocations {
    /// A damaged file is an error: running containers may have any device.
    pub(super) fn load(file: &Path) -> Result<Self, DeviceError> {
        match fs::read(file).and_then(|json| Ok(serde_json::from_slice::<Self>(&json)?)) {
            Ok(stored) if stored.boot_id == boot_id() => Ok(stored),
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                Err(DeviceError::Record(file.to_owned(), error))
            }
            _ => Ok(Self { boot_id: boot_id(), list: Vec::new() }),
        }
    }

    pub(super) fn store(&self, file: &Path) -> Result<(), DeviceError> {
        let json = serde_json::to_vec(self).expect("the keys are strings");
        write_durably(file, &json).map_err(|error| DeviceError::Record(file.to_owned(), error))
    }

    pub(super) fn find(self, request: &DeviceRequest) -> Option<DeviceAllocation> {
        self.list.into_iter().find(|it| it.request == *request)
    }

    pub(super) fn candidates(
        &self,
        request: &DeviceRequest,
        healthy: &BTreeSet<String>,
    ) -> Result<DeviceCandidates, DeviceError> {
        let mut left = BTreeSet::new();
        let mut busy = BTreeSet::new();
        for other in self.list.iter().filter(|it| it.request.resource == request.resource) {
            let has_ended = other.request.pod_uid == request.pod_uid && !other.request.is_long_running;
            if has_ended { &mut left } else { &mut busy }.extend(other.devices.iter().cloned());
        }
        let available = healthy - &busy;
        let count = request.count;
        if available.len() < count {
            return Err(DeviceError::Shortage { wanted: count, free: available.len() });
        }
        let inherited = available.intersection(&left).take(count).cloned().collect();
        Ok(DeviceCandidates { inherited, free: &available - &left, count })
    }
}

impl DeviceCandidates {
    /// Follows the plugin's preference as far as that names free devices.
    pub(super) fn choose(&self, preferred: &BTreeSet<String>) -> Vec<String> {
        let free = self.free.intersection(preferred).chain(self.free.difference(preferred));
        self.inherited.iter().chain(free).take(self.count).cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn allocate(
        allocations: &mut DeviceAllocations,
        pod: &str,
        container: &str,
        count: usize,
        preferred: &str,
    ) -> String {
        let ids = |letters: &str| letters.chars().map(String::from).collect();
        let [pod_uid, container, resource] = [pod, container, "example.com/gpu"].map(str::to_owned);
        let request =
            DeviceRequest { is_long_running: container != "init", pod_uid, container, resource, count };
        let devices = match allocations.candidates(&request, &ids("abcde")) {
            Ok(candidates) => candidates.choose(&ids(preferred)),
            Err(error) => return error.to_string(),
        };
        let chosen = devices.concat();
        allocations.list.push(DeviceAllocation {
            request,
            devices,
            edits: Default::default(),
            needs_pre_start: false,
        });
        chosen
    }

    #[test]
    fn only_its_own_pod_inherits_the_devices_of_an_init_container() {
        let allocations = &mut DeviceAllocations::default();
        for (pod, container, count, preferred, expected) in [
            ("one", "init", 2, "ex", "ea"),
            ("two", "main", 1, "a", "b"),
            ("one", "first", 1, "d", "a"),
            ("one", "second", 2, "ad", "ed"),
            ("three", "main", 2, "", "the container asks for 2, and this node has 1 healthy and free"),
        ] {
            assert_eq!(allocate(allocations, pod, container, count, preferred), expected);
        }
    }

    #[test]
    fn allocations_last_until_a_reboot_and_damage_frees_none() {
        let folder = tempfile::tempdir().expect("a folder");
        let file = folder.path().join("allocations");
        let mut allocations = DeviceAllocations::load(&file).expect("none yet");
        allocate(&mut allocations, "one", "main", 1, "");
        for (boot, count) in [(boot_id(), 1), ("earlier".to_owned(), 0)] {
            allocations.boot_id = boot;
            allocations.store(&file).expect("stored");
            assert_eq!(DeviceAllocations::load(&file).expect("loaded").list.len(), count);
        }
        fs::write(&file, "{").expect("written");
        assert!(matches!(DeviceAllocations::load(&file), Err(DeviceError::Record(..))));
    }
}
