//! What an agent needs to restart a pod's containers if it has reached no master since its own start: the pod,
//! and the variables of each container's last run. The files of the volumes are in place already.
//!
//! Variables may be secret, so the record is in the [memory of the sandbox](super::secret_memory), where no
//! container sees it. A file that was cut short does not parse, and counts as missing.

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;

use xebec_apimachinery::object::Object;
use xebec_files::if_found;
use xebec_model::pod::regular_containers;
use xebec_runtime::Runtime;

use super::secret_memory::{RESTART_RECORD_VOLUME, path_in_sandbox};
use crate::data_dir::DataDir;
use crate::pod::ephemeral::is_ephemeral;
use crate::pod::model::BoundPod;

const POD_FILE: &str = "pod.json";
/// The limit for the variables of a pod, of which each container has an equal share.
const MAX_VARIABLES_BYTES: usize = 4 << 20;

/// Reads and writes the records of this node's pods.
#[derive(Clone)]
pub(crate) struct RestartRecords {
    pub(super) data_dir: DataDir,
    pub(super) runtime: Arc<dyn Runtime>,
}

impl RestartRecords {
    /// Records the pod, or with `None` that nothing in it may start again.
    pub(crate) fn write_pod(&self, uid: &str, pod: Option<&Object>) {
        self.write(uid, POD_FILE, pod.map(Object::to_json));
    }

    pub(crate) fn read_pod(&self, uid: &str) -> Option<Object> {
        Object::from_json(&self.read(uid, POD_FILE)?).ok()
    }

    pub(crate) fn write_variables(&self, bound: &BoundPod, container: &str, variables: &[(String, String)]) {
        if is_ephemeral(&bound.object, container) {
            // It never restarts.
            return;
        }
        let max_bytes = MAX_VARIABLES_BYTES / regular_containers(&bound.object).count().max(1);
        let json = serde_json::to_vec(variables).ok().filter(|json| json.len() <= max_bytes);
        self.write(bound.object.uid(), &variables_file(container), json);
    }

    pub(crate) fn read_variables(&self, uid: &str, container: &str) -> Option<Vec<(String, String)>> {
        serde_json::from_slice(&self.read(uid, &variables_file(container))?).ok()
    }

    fn write(&self, uid: &str, file: &str, content: Option<Vec<u8>>) {
        let Some(path) = self.path(uid, file) else { return };
        let outcome = content.map_or_else(|| fs::remove_file(&path), |content| fs::write(&path, content));
        if let Err(error) = if_found(outcome) {
            tracing::warn!(file, %error, "failed to write the record for restarts without a master");
        }
    }

    fn read(&self, uid: &str, file: &str) -> Option<Vec<u8>> {
        fs::read(self.path(uid, file)?).ok()
    }

    fn path(&self, uid: &str, file: &str) -> Option<PathBuf> {
        Some(path_in_sandbox(&*self.runtime, &self.data_dir, uid, RESTART_RECORD_VOLUME)?.join(file))
    }
}

fn variables_file(container: &str) -> String {
    format!("{container}.env.json")
}
