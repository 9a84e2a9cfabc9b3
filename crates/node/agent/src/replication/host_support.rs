//! Finds out whether this host can have copies, without loading anything.

use std::fs;
use std::path::Path;

use xebec_volume_records::replicated::ReplicationSupport;

use super::copy_folder::NUMBERS;
use super::drbd::{self, KernelStatus};
use crate::node::kernel::kernel_release;

/// Where administrators describe their resources.
const RESOURCE_FOLDER: &str = "/etc/drbd.d";
const KERNEL_MODULE_FOLDER: &str = "kernel/drivers/block/drbd";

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
    let modules = Path::new("/lib/modules").join(kernel_release());
    modules.join(KERNEL_MODULE_FOLDER).exists()
        && !is_overridden(&fs::read_to_string(modules.join("modules.dep")).unwrap_or_default())
}

/// DRBD 9 is installed beside the kernel's own module, and `modprobe` then loads that one.
fn is_overridden(dependencies: &str) -> bool {
    let mut modules = dependencies.lines().filter_map(|line| Some(line.split_once(':')?.0));
    modules.any(|path| path.contains("/drbd.ko") && !path.starts_with(KERNEL_MODULE_FOLDER))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_module_from_outside_the_kernel_overrides_its_own() {
        assert!(!is_overridden(
            "kernel/drivers/block/drbd/drbd.ko.xz: kernel/lib/lru_cache.ko.xz\nupdates/zfs.ko:\n"
        ));
        assert!(is_overridden("kernel/lib/lru_cache.ko:\nupdates/dkms/drbd.ko: kernel/lib/lru_cache.ko\n"));
    }
}
