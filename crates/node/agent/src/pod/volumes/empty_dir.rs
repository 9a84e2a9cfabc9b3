//! `emptyDir` volumes: folders on the node's disk, in memory or in huge pages. They live as long as their pod.
//!
//! Memory is mounted before the pod's sandbox is created, and the sandbox inherits it. All containers of the
//! pod share it, even those that start after the agent has restarted.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::Path;

use nix::mount::{MsFlags, mount};
use xebec_apimachinery::object::Object;
use xebec_apimachinery::quantity::Quantity;
use xebec_model::resources::HUGE_PAGES_PREFIX;
use xebec_model::volume::empty_dir::{MEDIUM, MODE, SIZE_LIMIT};
use xebec_model::{Volume, container, pod};

/// Every user may write, unless the volume has a `mode`.
const DEFAULT_MODE: u32 = 0o777;
const HUGE_PAGES: &str = "HugePages";

fn mode(volume: &Volume) -> u32 {
    // As under the kubelet, a tmpfs keeps its sticky bit.
    let default =
        if MEDIUM.find(volume) == Some("Memory") { DEFAULT_MODE | libc::S_ISVTX } else { DEFAULT_MODE };
    MODE.find(volume).map_or(default, |mode| (mode & 0o1777) as u32)
}

/// Creates the folder, unless it exists.
pub(super) fn create_folder(path: &Path, volume: &Volume) -> io::Result<()> {
    if !is_memory(volume)
        && let Some(medium) = MEDIUM.non_empty(volume)
    {
        return Err(io::Error::other(format!("unknown medium {medium:?}: use Memory, HugePages or none")));
    }
    if path.is_dir() {
        return Ok(());
    }
    fs::create_dir_all(path)?;
    fs::set_permissions(path, fs::Permissions::from_mode(mode(volume)))
}

/// Whether the volume is an `emptyDir` in ordinary memory or in huge pages.
pub(super) fn is_memory(volume: &Volume) -> bool {
    MEDIUM.find(volume).is_some_and(|medium| medium == "Memory" || medium.starts_with(HUGE_PAGES))
}

/// Mounts a tmpfs or a hugetlbfs, unless it is mounted already.
pub(super) fn mount_memory(path: &Path, volume: &Volume, pod: &Object) -> io::Result<()> {
    create_folder(path, volume)?;
    if is_mounted(path)? {
        return Ok(());
    }
    let (kind, options) = options(volume, pod).map_err(io::Error::other)?;
    let flags = MsFlags::MS_NOSUID | MsFlags::MS_NODEV;
    Ok(mount(Some(kind), path, Some(kind), flags, Some(options.as_str()))?)
}

/// The file system and its options.
fn options(volume: &Volume, pod: &Object) -> Result<(&'static str, String), String> {
    let mut options = format!("mode={:04o}", mode(volume));
    if SIZE_LIMIT.is_set(volume) {
        let limit = SIZE_LIMIT.text(volume);
        match Quantity::parse(limit).map_err(|error| error.to_string())?.value() {
            ..=0 => return Err(format!("sizeLimit {limit:?} must be positive")),
            bytes => options += &format!(",size={bytes}"),
        }
    }
    match MEDIUM.find(volume).filter(|medium| medium.starts_with(HUGE_PAGES)) {
        Some(medium) => Ok(("hugetlbfs", format!("{options},pagesize={}", page_size_bytes(medium, pod)?))),
        None => Ok(("tmpfs", options)),
    }
}

/// The size in `HugePages-2Mi`, or the only one that the pod has a limit for. A pod gets no pages of other sizes.
fn page_size_bytes(medium: &str, pod: &Object) -> Result<i128, String> {
    let parse = |size: &str| Quantity::parse(size).ok().map(|size| size.value());
    let limits = pod::regular_containers(pod).map(|container| container::resources::LIMITS.get(container));
    let names = limits.chain([pod::spec::resources::LIMITS.get(pod)]).flat_map(|limits| limits.keys());
    let mut sizes: BTreeSet<i128> =
        names.filter_map(|name| parse(name.strip_prefix(HUGE_PAGES_PREFIX)?)).collect();
    if medium != HUGE_PAGES {
        let named = medium.strip_prefix("HugePages-").and_then(parse);
        sizes.retain(|size| Some(*size) == named);
    }
    match (sizes.first(), sizes.len()) {
        (Some(size), 1) => Ok(*size),
        (None, _) => Err(format!(
            "medium {medium} needs a limit of such pages, like hugepages-2Mi, in the pod's resources"
        )),
        _ => {
            Err("the pod has huge pages of several sizes: name one in the medium, like HugePages-2Mi"
                .to_owned())
        }
    }
}

/// A mount point is on another device than its parent.
fn is_mounted(path: &Path) -> io::Result<bool> {
    let parent = path.parent().unwrap_or(path);
    Ok(fs::symlink_metadata(path)?.dev() != fs::symlink_metadata(parent)?.dev())
}

#[cfg(test)]
mod tests {
    use super::*;
    use nix::sched::{CloneFlags, unshare};
    use xebec_tests::skips::root_or_skip;

    fn in_memory(limit: Option<&str>) -> Volume {
        xebec_json::json!({"emptyDir": {"medium": "Memory", "sizeLimit": limit}}).into()
    }

    #[test]
    fn size_limit_is_a_mount_option() {
        let options = |volume| options(&volume, &Object::default()).map(|(_, options)| options);
        assert_eq!(options(in_memory(None)).expect("options"), "mode=1777");
        assert_eq!(options(in_memory(Some("1Mi"))).expect("options"), "mode=1777,size=1048576");
        assert!(options(in_memory(Some("0"))).is_err());
    }

    fn pod_with_limits(limits: xebec_json::Value) -> Object {
        let mut pod = Object::default();
        pod.set(&["spec", "containers"], xebec_json::json!([{"resources": {"limits": limits}}]));
        pod
    }

    #[test]
    fn page_size_is_one_that_the_pod_has() {
        let one = pod_with_limits(xebec_json::json!({"cpu": "1", "hugepages-2Mi": "4Mi"}));
        let two = pod_with_limits(xebec_json::json!({"hugepages-1Gi": "1Gi", "hugepages-2Mi": "4Mi"}));
        assert_eq!(page_size_bytes("HugePages", &one), Ok(2 << 20));
        assert_eq!(page_size_bytes("HugePages-1Gi", &two), Ok(1 << 30));
        assert!(
            page_size_bytes("HugePages", &two).is_err() && page_size_bytes("HugePages-1Gi", &one).is_err()
        );
    }

    #[test]
    fn folder_gets_its_mode_and_unknown_medium_is_refused() {
        let dir = tempfile::tempdir().expect("a folder");
        let path = dir.path().join("v");
        let mut volume = xebec_json::json!({"emptyDir": {"mode": 0o1750}}).into();
        create_folder(&path, &volume).expect("created");
        assert_eq!(fs::metadata(&path).expect("a folder").mode() & 0o7777, 0o1750);
        MEDIUM.set(&mut volume, "Tape");
        assert!(create_folder(&path, &volume).is_err());
    }

    /// Runs in its own mount namespace, so that no mount is left behind.
    #[test]
    fn tmpfs_is_mounted_once_with_its_limit() {
        if !root_or_skip("a mount") {
            return;
        }
        let test = || {
            unshare(CloneFlags::CLONE_NEWNS).expect("root may create namespaces");
            let private = MsFlags::MS_PRIVATE | MsFlags::MS_REC;
            mount(None::<&str>, "/", None::<&str>, private, None::<&str>).expect("its own mounts");
            let dir = tempfile::tempdir().expect("a folder");
            let path = dir.path().join("cache");
            mount_memory(&path, &in_memory(Some("64Ki")), &Object::default()).expect("mounted");
            fs::write(path.join("kept"), "x").expect("there is room");
            mount_memory(&path, &in_memory(Some("64Ki")), &Object::default()).expect("mounted already");
            assert!(path.join("kept").exists() && is_mounted(&path).expect("a folder"));
            let full = fs::write(path.join("large"), vec![0; 1 << 20]).expect_err("it is too large");
            assert_eq!(full.kind(), io::ErrorKind::StorageFull);
            crate::host_mounts::unmount_and_remove(&path).expect("unmounted");
            assert!(!path.exists());

            let pages = xebec_json::json!({"emptyDir": {"medium": HUGE_PAGES}}).into();
            let pod = pod_with_limits(xebec_json::json!({"hugepages-2Mi": "4Mi"}));
            mount_memory(&path, &pages, &pod).expect("mounted");
            assert_eq!(nix::sys::statfs::statfs(&path).expect("a mount").block_size(), 2 << 20);
            crate::host_mounts::unmount_and_remove(&path).expect("unmounted");
        };
        std::thread::spawn(test).join().expect("the test passes");
    }
}
