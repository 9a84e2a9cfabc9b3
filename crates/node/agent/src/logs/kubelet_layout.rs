//! Gives logs the names by which log shippers know them from the kubelet.
//!
//! ```text
//!   logs/pods/NAMESPACE_POD_UID/CONTAINER/ATTEMPT.log   the file        mounted at /var/log/pods
//!   logs/containers/POD_NAMESPACE_CONTAINER-ID.log      a link to it    mounted at /var/log/containers
//!   logs/UID                                            a link to the pod's folder
//! ```
//!
//! The files stay in the data folder, whose disk the node watches. A link from `/var/log` would lead nowhere in a
//! shipper's container, so they are mounted there. The agent and the shims use `logs/UID`.

use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, symlink};
use std::path::{Path, PathBuf};

use nix::fcntl::{AT_FDCWD, RenameFlags, renameat2};
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use xebec_apimachinery::object::Object;
use xebec_files::if_found;

use crate::container_run::{hex_container_id, parse_run_id};
use crate::data_dir::DataDir;
use crate::host_mounts;

/// Where shippers look.
pub(crate) const HOST_LOGS: &str = "/var/log";
const PODS: &str = "pods";
const CONTAINERS: &str = "containers";
const MAX_NAME_BYTES: usize = 255;

/// The logs of a node.
pub(crate) struct KubeletLogLayout(PathBuf);

impl KubeletLogLayout {
    pub(crate) fn new(data_dir: &DataDir) -> Self {
        Self(data_dir.pod_logs(""))
    }

    /// Shows both folders below `host_logs`. It covers no files: a kubelet would go on using the place, and
    /// delete the logs of pods that it does not know.
    pub(crate) fn mount(&self, host_logs: &Path) -> io::Result<()> {
        for name in [PODS, CONTAINERS] {
            let source = self.create_folder(name)?;
            let target = host_logs.join(name);
            fs::create_dir_all(&target)?;
            // The mount of a data folder that was deleted. Nothing can be mounted over it.
            while fs::metadata(&target)?.nlink() == 0 {
                umount2(&target, MntFlags::MNT_DETACH)?;
            }
            if !is_same_folder(&source, &target) {
                if target.is_symlink() || fs::read_dir(&target)?.next().is_some() {
                    return Err(io::Error::other(format!(
                        "{} is in use: move it away, and restart the node",
                        target.display()
                    )));
                }
                mount(Some(&source), &target, None::<&str>, MsFlags::MS_BIND, None::<&str>)?;
                // A later mount at the target would otherwise also cover the source.
                mount(None::<&str>, &target, None::<&str>, MsFlags::MS_PRIVATE, None::<&str>)?;
            }
        }
        Ok(())
    }

    pub(crate) fn unmount(&self, host_logs: &Path) -> io::Result<()> {
        for name in [PODS, CONTAINERS] {
            let target = host_logs.join(name);
            if !target.is_symlink() && is_same_folder(&self.0.join(name), &target) {
                umount2(&target, MntFlags::MNT_DETACH)?;
            }
        }
        Ok(())
    }

    /// Names the folder of a pod, and links the logs of these runs. A shim may be writing to them.
    pub(crate) fn publish<'a>(
        &self,
        pod: &Object,
        runs: impl IntoIterator<Item = &'a str>,
    ) -> io::Result<()> {
        let namespace = pod.namespace();
        let uid = pod.uid();
        let folder =
            Path::new(PODS).join(file_name(&format!("{namespace}_"), pod.name(), &format!("_{uid}")));
        let by_uid = self.0.join(uid);
        let by_name = self.0.join(&folder);
        if !by_uid.is_symlink() {
            self.create_folder(PODS)?;
            if_found(fs::remove_dir_all(&by_name))?;
            fs::create_dir_all(&by_uid)?;
            symlink(&folder, &by_name)?;
            // Folder and link change places at once, so the shim's path always leads to the folder.
            renameat2(AT_FDCWD, &by_uid, AT_FDCWD, &by_name, RenameFlags::RENAME_EXCHANGE)?;
        }
        // People delete below `/var/log` to make room, which would leave the link by UID without its folder.
        fs::create_dir_all(&by_name)?;
        let links = self.create_folder(CONTAINERS)?;
        for run in runs {
            let Some((container, attempt)) = parse_run_id(run) else { continue };
            let end = format!("_{namespace}_{container}-{}.log", hex_container_id(uid, run));
            let link = links.join(file_name("", pod.name(), &end));
            if !link.is_symlink() {
                symlink(Path::new("..").join(&folder).join(container).join(format!("{attempt}.log")), link)?;
            }
        }
        Ok(())
    }

    /// Removes the logs of a pod under all their names.
    pub(crate) fn remove_pod(&self, uid: &str) -> io::Result<()> {
        host_mounts::unmount_and_remove(&self.0.join(uid))?;
        if_found(fs::remove_file(self.0.join(uid)))?;
        self.remove_leftovers();
        Ok(())
    }

    /// Removes the folders of pods that are gone, and the links to logs that are gone. What stays is tried again
    /// by the next call.
    pub(crate) fn remove_leftovers(&self) {
        let entries = |name| fs::read_dir(self.0.join(name)).into_iter().flatten().flatten();
        let is_gone = |path: &Path| matches!(fs::exists(path), Ok(false));
        for folder in entries(PODS) {
            let name = folder.file_name();
            let uid = name.to_str().and_then(|name| name.rsplit_once('_')).map(|(_, uid)| uid);
            if uid.is_some_and(|uid| is_gone(&self.0.join(uid))) {
                let _ = host_mounts::unmount_and_remove(&folder.path());
            }
        }
        for link in entries(CONTAINERS).map(|link| link.path()) {
            let Ok(log) = fs::read_link(&link).map(|target| link.with_file_name(target)) else { continue };
            // During a rotation, only the rotated file exists.
            if is_gone(&log) && is_gone(&log.with_extension("log.1")) {
                let _ = fs::remove_file(link);
            }
        }
    }

    /// Other users of the host must not reach the termination messages, which everybody may write.
    fn create_folder(&self, name: &str) -> io::Result<PathBuf> {
        let folder = self.0.join(name);
        DirBuilder::new().recursive(true).mode(0o750).create(&folder).map(|()| folder)
    }
}

fn is_same_folder(one: &Path, other: &Path) -> bool {
    let identity = |path| fs::metadata(path).ok().map(|found| (found.dev(), found.ino()));
    identity(one).is_some_and(|one| Some(one) == identity(other))
}

/// Shortens the pod's name if the whole would be too long. The end keeps the result unique.
fn file_name(start: &str, pod: &str, end: &str) -> String {
    let room = MAX_NAME_BYTES.saturating_sub(start.len() + end.len());
    [start, pod.get(..room).unwrap_or(pod), end].concat()
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use xebec_json::json;

    use super::*;

    fn pod(name: &str) -> Object {
        Object::from_typed(&json!({"metadata": {"namespace": "shop", "name": name, "uid": "u"}}))
    }

    fn publish(data_dir: &DataDir, name: &str) -> fs::File {
        fs::create_dir_all(data_dir.container_logs("u", "web")).expect("a folder");
        let log = fs::File::create(data_dir.run_log("u", "web", 0)).expect("a file");

        for _ in 0..2 {
            KubeletLogLayout::new(data_dir).publish(&pod(name), ["web.0"]).expect("published");
        }
        log
    }

    #[test]
    fn an_open_log_gets_the_names_of_the_kubelet() {
        let dir = tempfile::tempdir().expect("a folder");
        publish(&DataDir::new(dir.path()), "a").write_all(b"line").expect("written");
        let link = format!("containers/a_shop_web-{}.log", hex_container_id("u", "web.0"));
        for name in ["u/web/0.log", "pods/shop_a_u/web/0.log", &link] {
            assert_eq!(fs::read(dir.path().join("logs").join(name)).expect(name), b"line");
        }
    }

    #[test]
    fn a_pod_with_the_longest_name_leaves_nothing() {
        let dir = tempfile::tempdir().expect("a folder");
        let data_dir = DataDir::new(dir.path());
        publish(&data_dir, &"a".repeat(253));
        let layout = KubeletLogLayout::new(&data_dir);
        let counts =
            || ["", PODS, CONTAINERS].map(|name| fs::read_dir(layout.0.join(name)).expect(name).count());
        layout.remove_leftovers();
        assert_eq!(counts(), [3, 1, 1]);
        layout.remove_pod("u").expect("removed");
        assert_eq!(counts(), [2, 0, 0]);
    }

    #[test]
    fn the_logs_of_another_cluster_are_not_covered() {
        let dir = tempfile::tempdir().expect("a folder");
        fs::create_dir_all(dir.path().join("pods/foreign")).expect("a folder");
        let refusal = KubeletLogLayout::new(&DataDir::new(dir.path())).mount(dir.path()).expect_err("in use");
        assert!(refusal.to_string().contains("pods is in use"), "{refusal}");
    }

    #[test]
    fn a_deleted_folder_returns() {
        let dir = tempfile::tempdir().expect("a folder");
        let data_dir = DataDir::new(dir.path());
        publish(&data_dir, "a");
        fs::remove_dir_all(dir.path().join("logs/pods/shop_a_u")).expect("removed");
        KubeletLogLayout::new(&data_dir).publish(&pod("a"), []).expect("restored");
        assert!(data_dir.pod_logs("u").is_dir());
    }
}
