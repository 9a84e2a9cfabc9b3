//! The file behind a local disk, and the ext4 in it. An image has its name only once it is whole.
//!
//! The files of pods are in the folder `data` of the file system, so that a database finds no `lost+found`.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use nix::fcntl::{FallocateFlags, fallocate};
use tokio::process::Command;
use tokio::task::spawn_blocking;
use xebec_files::{if_found, rename_durably};
use xebec_volume_records::local_disk::{FolderContent, IMAGE_FILE};

use crate::config::eviction_thresholds::EvictionConfig;
use crate::pod::volumes::external::host_program;

pub(crate) const DATA_FOLDER: &str = "data";
const UNFINISHED_FILE: &str = "disk.img.new";
/// Discards, and the zeros that the kernel would write later, punch holes into the reserved file.
const FORMAT_OPTIONS: &str = "nodiscard,lazy_itable_init=0,lazy_journal_init=0";
/// The exit codes of `e2fsck` up to this one mean that nothing is left to repair.
const MAX_REPAIRED_CODE: i32 = 3;
/// Where ext4's superblock has its magic number and its state, and what they are if the kernel has met no error.
const STATE_OFFSET: u64 = 1024 + 56;
const SOUND_STATE: [u8; 4] = [0x53, 0xEF, 1, 0];
/// Fewer inodes than one for so many bytes would soon run out.
const MAX_BYTES_PER_INODE: u64 = 64 << 10;

/// How a new file system differs from what `mkfs.ext4` makes of its size.
#[derive(Clone, Copy, Default)]
pub(super) struct DiskLayout {
    inodes: Option<u64>,
    has_small_journal: bool,
}

impl DiskLayout {
    /// Those to try for so many files, the usual one first. A disk that has grown can have more inodes than a new one of
    /// its size, and less room taken by them and by its journal.
    pub(super) fn list_for(size_bytes: u64, inodes: u64) -> [Self; 4] {
        let with_inodes = |count: u64| Some(count.max(size_bytes / MAX_BYTES_PER_INODE));
        [
            Self::default(),
            Self { inodes: None, has_small_journal: true },
            Self { inodes: with_inodes(inodes.saturating_mul(2)), has_small_journal: false },
            Self { inodes: with_inodes(inodes.saturating_add(64)), has_small_journal: true },
        ]
    }
}

/// The space that the image in a folder has taken, also while it is being created.
pub(crate) fn reserved_bytes(folder: &Path) -> u64 {
    let files = [UNFINISHED_FILE, IMAGE_FILE].map(|name| fs::symlink_metadata(folder.join(name)));
    files.iter().flatten().map(allocated_bytes).sum()
}

pub(crate) async fn create(
    image: &Path,
    size_bytes: u64,
    content: FolderContent,
    eviction: &EvictionConfig,
) -> io::Result<()> {
    create_with_layout(image, size_bytes, content, DiskLayout::default(), eviction).await
}

pub(super) async fn create_with_layout(
    image: &Path,
    size_bytes: u64,
    content: FolderContent,
    layout: DiskLayout,
    eviction: &EvictionConfig,
) -> io::Result<()> {
    let unfinished = image.with_file_name(UNFINISHED_FILE);
    if_found(fs::remove_file(&unfinished))?;
    File::options().write(true).create_new(true).mode(0o600).open(&unfinished)?;
    let filled = async {
        reserve(&unfinished, size_bytes, eviction).await?;
        if content == FolderContent::Ext4Image {
            format(&unfinished, layout).await?;
        }
        reserve(&unfinished, size_bytes, eviction).await
    };
    if let Err(error) = filled.await {
        fs::remove_file(&unfinished)?;
        return Err(error);
    }
    // An administrator may have restored it meanwhile.
    if image.try_exists()? {
        return fs::remove_file(&unfinished);
    }
    rename_durably(&unfinished, image)
}

/// Takes the space for `size_bytes`, and again for what has been discarded. An image never shrinks.
pub(crate) async fn reserve(image: &Path, size_bytes: u64, eviction: &EvictionConfig) -> io::Result<()> {
    let image = image.to_owned();
    let eviction = eviction.clone();
    spawn_blocking(move || reserve_blocking(image, size_bytes, &eviction)).await?
}

fn reserve_blocking(image: PathBuf, size_bytes: u64, eviction: &EvictionConfig) -> io::Result<()> {
    // Two images must not count on the same free space.
    static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());
    let file = File::options().write(true).custom_flags(libc::O_NOFOLLOW).open(&image)?;
    {
        let _turn = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);
        let found = file.metadata()?;
        let size_bytes = size_bytes.max(found.len());
        let needed_bytes = size_bytes.saturating_sub(allocated_bytes(&found));
        if needed_bytes > 0 {
            eviction.check_disk_room(&image, needed_bytes)?;
        }
        fallocate(&file, FallocateFlags::empty(), 0, size_bytes.try_into().map_err(io::Error::other)?)?;
    }
    file.sync_all()
}

async fn format(image: &Path, layout: DiskLayout) -> io::Result<()> {
    let first_files = tempfile::tempdir()?;
    let data = first_files.path().join(DATA_FOLDER);
    fs::create_dir(&data)?;
    // As in a local-path folder, any user of a pod may write.
    fs::set_permissions(&data, Permissions::from_mode(0o777))?;
    let mut command = Command::new("mkfs.ext4");
    command.args(["-q", "-F", "-b", "4096", "-m", "0", "-e", "remount-ro", "-E", FORMAT_OPTIONS]);
    if let Some(inodes) = layout.inodes {
        command.arg("-N").arg(inodes.to_string());
    }
    if layout.has_small_journal {
        command.args(["-J", "size=4"]);
    }
    command.arg("-d").arg(first_files.path()).arg(image);
    host_program::run(command, 0).await.map(drop)
}

/// Whether [`check_file_system`] would at most replay the journal.
pub(super) async fn is_marked_sound(image: &Path) -> io::Result<bool> {
    let image = File::open(image)?;
    let mut state = [0; SOUND_STATE.len()];
    spawn_blocking(move || image.read_exact_at(&mut state, STATE_OFFSET).map(|()| state == SOUND_STATE))
        .await?
}

/// Replays the journal, and makes the repairs that need no decision. `disk` is the image or a device on it, and must not
/// be mounted.
pub(super) async fn check_file_system(image: &Path, disk: &Path) -> io::Result<()> {
    // The check of an agent that was killed may still run.
    let mut command = Command::new("flock");
    command.arg(image).args(["e2fsck", "-p", "-E", "nodiscard"]).arg(disk);
    host_program::run(command, MAX_REPAIRED_CODE).await.map(drop)
}

/// The device must be mounted. The kernel then grows it through the journal, while `resize2fs` alone would leave it
/// damaged after a power failure.
pub(super) async fn grow_file_system(device: &Path) -> io::Result<()> {
    let mut command = Command::new("resize2fs");
    command.arg(device);
    host_program::run(command, 0).await.map(drop)
}

fn allocated_bytes(file: &fs::Metadata) -> u64 {
    file.blocks().saturating_mul(512)
}

#[cfg(test)]
mod tests;
