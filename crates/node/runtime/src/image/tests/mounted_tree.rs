//! Imports layers into a store, mounts them as a container's root, and describes what a container would see.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use nix::mount::{MntFlags, MsFlags, mount, umount2};
use oci_spec::image::{Arch, Descriptor};
use tempfile::TempDir;
use xebec_json::json;

use super::generated_layers::GeneratedLayer;
use crate::image::pack::{append, blob_path};
use crate::image::{Digest, ImageStore, encode};

/// The description of a name that is listed, but does not exist.
pub(super) const LISTED_WHITEOUT: &str = "a whiteout";

/// A store on a file system in memory, on which syncs take no time. Requires root.
pub(super) struct MemoryStore {
    pub(super) store: ImageStore,
    pub(super) dir: TempDir,
}

impl MemoryStore {
    pub(super) fn new() -> MemoryStore {
        let dir = TempDir::new().expect("tempdir");
        mount(Some("tmpfs"), dir.path(), Some("tmpfs"), MsFlags::empty(), Some("huge=never"))
            .expect("mounts");
        MemoryStore { store: ImageStore::open(dir.path()).expect("the store opens"), dir }
    }

    /// Writes an OCI archive, and returns its path.
    pub(super) fn write_archive(&self, name: &str, layers: &[GeneratedLayer]) -> PathBuf {
        let diff_ids: Vec<Digest> = layers.iter().map(|layer| Digest::from_bytes(&layer.tar)).collect();
        let rootfs = json!({"type": "layers", "diff_ids": diff_ids});
        let config = json!({"os": "linux", "architecture": Arch::default(), "rootfs": rootfs}).to_string();
        let describe = |GeneratedLayer { blob, compression, .. }: &GeneratedLayer| {
            let media_type = format!("application/vnd.oci.image.layer.v1.tar{compression}");
            Descriptor::new(media_type.as_str().into(), blob.len() as u64, &Digest::from_bytes(blob))
        };
        let manifest = encode::manifest(config.as_bytes(), layers.iter().map(describe).collect());
        let mut archive = tar::Builder::new(Vec::new());
        for blob in layers.iter().map(|layer| layer.blob.as_slice()).chain([config.as_bytes(), &manifest]) {
            append(&mut archive, &blob_path(&Digest::from_bytes(blob)), blob).expect("appends");
        }
        append(&mut archive, "oci-layout", br#"{"imageLayoutVersion":"1.0.0"}"#).expect("appends");
        let index = encode::index(&manifest, &name.parse().expect("the name is valid"));
        append(&mut archive, "index.json", &index).expect("appends");
        let path = self.dir.path().join("image.tar");
        fs::write(&path, archive.into_inner().expect("finishes")).expect("writes");
        path
    }

    /// Mounts an image, and returns its root.
    pub(super) fn mount(&self, name: &str) -> PathBuf {
        let image = self.store.find(name).expect("reads").expect("the image exists");
        let layers = self.store.layers_to_mount(&image).expect("the folders are merged");
        let lower: Vec<String> = layers.iter().rev().map(|layer| layer.display().to_string()).collect();
        let [root, upper, work] = [(); 3].map(|()| TempDir::new_in(&self.dir).expect("tempdir").keep());
        let options =
            format!("lowerdir={},upperdir={},workdir={}", lower.join(":"), upper.display(), work.display());
        mount(Some("overlay"), &root, Some("overlay"), MsFlags::MS_NODEV, Some(&*options)).expect("mounts");
        root
    }
}

impl Drop for MemoryStore {
    fn drop(&mut self) {
        // This also detaches the mounts below it.
        let _ = umount2(self.dir.path(), MntFlags::MNT_DETACH);
    }
}

/// Describes every file below a root.
pub(super) fn describe_tree(root: &Path) -> BTreeMap<PathBuf, String> {
    let mounted_at = fs::metadata(root).expect("the root exists").ctime();
    let entries = walkdir::WalkDir::new(root).min_depth(1).into_iter().map(|entry| entry.expect("is listed"));
    let describe = |path: &Path| {
        (path.strip_prefix(root).expect("is below").to_owned(), describe_file(path, mounted_at))
    };
    entries.map(|entry| describe(entry.path())).collect()
}

fn describe_file(path: &Path, now: i64) -> String {
    let Ok(file) = fs::symlink_metadata(path) else { return LISTED_WHITEOUT.into() };
    let mut text = format!("{:o} {}:{}", file.mode(), file.uid(), file.gid());
    // An implied folder has the time of its creation.
    if !file.is_dir() || file.mtime().abs_diff(now) > 3600 {
        text += &format!(" time={}.{:09}", file.mtime(), file.mtime_nsec());
    }
    if !file.is_dir() {
        text +=
            &format!(" links={} device={} target={:?}", file.nlink(), file.rdev(), fs::read_link(path).ok());
    }
    if file.is_file() {
        text += &format!(" {}", Digest::from_bytes(&fs::read(path).expect("reads")));
    }
    let mut names = [0_u8; 1024];
    let mut value = [0_u8; 1024];
    let length = rustix::fs::llistxattr(path, &mut names[..]).expect("lists");
    let names = str::from_utf8(&names[..length]).expect("the names are ASCII").split_terminator('\0');
    let mut names: Vec<&str> = names.filter(|name| !name.starts_with("trusted.xebec.")).collect();
    names.sort_unstable();
    for name in names {
        let length = rustix::fs::lgetxattr(path, name, &mut value[..]).expect("reads");
        text += &format!(" {name}={}", value[..length].escape_ascii());
    }
    text
}
