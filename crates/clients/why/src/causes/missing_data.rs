//! Explains a bound claim whose data is not on its node. Only the status of a waiting pod shows this.

use xebec_apimachinery::object::Object;
use xebec_messages::missing_data::{MissingData, MissingDataCause};
use xebec_model::pod::spec::NODE_NAME;
use xebec_volume_records::local_disk::{FORMATTED, IMAGE_FILE};

use crate::evidence::container::in_start_order;
use crate::explanation::Explanation;

/// The data that a pod waits for.
pub(crate) fn find(pod: &Object) -> Option<MissingData> {
    in_start_order(pod).iter().find_map(|container| MissingData::parse(container.waiting_message()))
}

/// `subject` is the pod or its claim.
pub(crate) fn explain(subject: &Object, pod: &Object, missing: &MissingData) -> Explanation {
    let folder = &missing.folder;
    let node = NODE_NAME.get(pod);
    match missing.cause {
        MissingDataCause::FolderGone => Explanation::unhealthy(
            subject,
            format!("lacks its data: the folder {folder} on node {node} is gone."),
        )
        .fix("Restore that folder, or create it with mode 777 to start without the data."),
        MissingDataCause::DiskUnmounted => Explanation::unhealthy(
            subject,
            format!("lacks its data: the disk of {folder} on node {node} is not mounted."),
        )
        .fix("Mount it, or create a file in that folder to start without the data."),
        MissingDataCause::ImageGone => Explanation::unhealthy(
            subject,
            format!("lacks its data: the image {folder}/{IMAGE_FILE} on node {node} is gone."),
        )
        .fix(format!(
            "Restore that file, or run `xctl annotate --overwrite pv/{} {FORMATTED}=false` to start without the data.",
            missing.volume
        )),
    }
}
