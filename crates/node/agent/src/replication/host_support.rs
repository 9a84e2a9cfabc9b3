//! Finds out whether this host can have copies, without loading anything.

use std::fs;
use std::path::Path;

use xebec_volume_records::replicated::ReplicationSupport;

use super::copy_folder::NUMBERS;
use super::drbd::{self, KernelStatus};
use crate::node::kernel::kernel_release;

/// Where administrators describe their resources.
const RESOURCE_FOLDER: &str = "/etc/drbd.d";

/// Whether this host can have copies of replicated volumes.
#[must_use]
pub fn find() -> ReplicationSupport {
    if !drbd::has_programs() {
        return ReplicationSupport::NoTools;
    }
    let mut files = fs::read_dir(RESOURCE_FOLDER).into_iter().flatten().flatten();
    let has_resource_file = files.any(|file| file.path().extension().is_some_and(|it| it == "res"));
    match KernelStatus::read() {
        _ if has_resource_file => ReplicationSupport::OtherUser,
        Ok(Some(status)) if !status.is_version_84() => ReplicationSupport::NoModule,
        Ok(Some(status))
            if status.minors().any(|it| !u16::try_from(it).is_ok_and(|it| NUMBERS.contains(&it))) =>
        {
            ReplicationSupport::OtherUser
        }
        Ok(Some(_)) => ReplicationSupport::Ready,
        _ if has_module() => ReplicationSupport::Ready,
        _ => ReplicationSupport::NoModule,
    }
}

fn has_module() -> bool {
    Path::new("/lib/modules").join(kernel_release()).join("kernel/drivers/block/drbd").exists()
}
