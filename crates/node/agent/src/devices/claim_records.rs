//! One file for each claim that a driver may have prepared. A reboot does not make drivers forget.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use xebec_apimachinery::name;
use xebec_apimachinery::object::Object;
use xebec_files::{create_folder, write_durably};
use xebec_model::{device_request_allocation_result, resource_claim};

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct ClaimRecord {
    pub(super) namespace: String,
    pub(super) name: String,
    pub(super) uid: String,
    pub(super) drivers: BTreeSet<String>,
    /// The uids of the pods that use the claim.
    pub(super) pods: BTreeSet<String>,
}

pub(super) struct ClaimRecords {
    folder: PathBuf,
}

impl ClaimRecords {
    pub(super) fn new(folder: PathBuf) -> Self {
        Self { folder }
    }

    /// The folder exists only once a pod has had a claim.
    pub(super) fn list(&self) -> Vec<ClaimRecord> {
        let files = fs::read_dir(&self.folder).into_iter().flatten().flatten().map(|entry| entry.path());
        files
            .filter(|path| path.extension().is_some_and(|it| it == "json"))
            .filter_map(|path| read(&path))
            .collect()
    }

    /// Records that a pod uses an allocated claim.
    pub(super) fn add_pod(&self, claim: &Object, pod_uid: &str) -> Result<ClaimRecord, String> {
        name::path_segment(claim.uid()).map_err(|rule| format!("the uid of a ResourceClaim {rule}"))?;
        let (mut drivers, mut pods) =
            read(&self.file(claim.uid())).map(|it| (it.drivers, it.pods)).unwrap_or_default();
        let results = resource_claim::status::allocation::devices::RESULTS.get(claim);
        let names = results.filter_map(|result| device_request_allocation_result::DRIVER.find(result));
        drivers.extend(names.map(str::to_owned));
        pods.insert(pod_uid.to_owned());
        let [namespace, name, uid] = [claim.namespace(), claim.name(), claim.uid()].map(str::to_owned);
        let record = ClaimRecord { namespace, name, uid, drivers, pods };
        self.put(&record).map(|()| record)
    }

    pub(super) fn put(&self, record: &ClaimRecord) -> Result<(), String> {
        let path = self.file(&record.uid);
        let write = || -> io::Result<()> {
            create_folder(&self.folder)?;
            write_durably(&path, &serde_json::to_vec(record)?)
        };
        write().map_err(|error| format!("cannot write {}: {error}", path.display()))
    }

    pub(super) fn remove(&self, record: &ClaimRecord) -> Result<(), String> {
        let path = self.file(&record.uid);
        fs::remove_file(&path).map_err(|error| format!("cannot remove {}: {error}", path.display()))
    }

    fn file(&self, uid: &str) -> PathBuf {
        self.folder.join(format!("{uid}.json"))
    }
}

fn read(path: &Path) -> Option<ClaimRecord> {
    serde_json::from_slice(&fs::read(path).ok()?).ok()
}
