//! Errors of the data folder that do not indicate damage: a full disk, a lock, missing permissions.
//!
//! An operator discards a folder that is reported as damaged. Therefore these causes are checked before
//! any error is reported as damage.

use std::fs::{self, OpenOptions};
use std::io::{self, Read as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use nix::errno::Errno;

use crate::disk::database::{DatabaseError, is_locked};
use crate::disk::{generation, space};
use crate::state::reserve::RESERVE_FILE;

/// The free space that a new or converted folder needs, in bytes: a segment of the log, and some of sled's.
const MIN_FREE_BYTES: u64 = 16 << 20;
/// The size of the read buffer, in bytes.
const READ_BUFFER_BYTES: usize = 256 << 10;

/// Why a data folder cannot be used at the moment.
#[derive(Debug, thiserror::Error)]
pub enum DataDirError {
    /// The disk is full.
    #[error(
        "{path}: the disk mounted at {mount} is full: {} KiB are free, and {} KiB more are needed: free up \
         space and restart", .free_bytes / 1024, .missing_bytes / 1024
    )]
    Full {
        /// The path that could not be written.
        path: PathBuf,
        /// The mount point of the disk.
        mount: PathBuf,
        /// The space that this user can still write.
        free_bytes: u64,
        /// The additional space that a start needs.
        missing_bytes: u64,
    },
    /// Another process holds the database's lock.
    #[error("{path}: locked by another process, such as a running master: stop that process and restart")]
    Locked {
        /// The database.
        path: PathBuf,
    },
    /// The operating system refused access.
    #[error("{path}: {source}: {}", advice(.source))]
    Io {
        /// The path that could not be read or written.
        path: PathBuf,
        /// The underlying error.
        #[source]
        source: io::Error,
    },
}

impl DataDirError {
    /// Converts an error of the operating system. Returns `None` for other errors.
    #[must_use]
    pub fn from_error(path: &Path, error: &io::Error) -> Option<Self> {
        if is_locked(error) {
            return Some(Self::Locked { path: path.to_owned() });
        }
        let code = os_error_code(error)?;
        if space::is_full(error)
            && let Some(full) = full_disk_error(path)
        {
            return Some(full);
        }
        Some(Self::Io { path: path.to_owned(), source: io::Error::from_raw_os_error(code) })
    }

    /// Like [`DataDirError::from_error`], for errors of which only the message is known.
    pub(crate) fn from_message(path: &Path, message: &str) -> Option<Self> {
        Self::from_error(path, &io::Error::other(message))
    }

    /// The cause of a failure to open a database, if it may be something other than damage.
    pub(crate) fn from_database_error(folder: &Path, cause: &DatabaseError) -> Option<Self> {
        let reported = match cause {
            DatabaseError::Sled { source: sled::Error::Io(error), .. }
            | DatabaseError::Io { source: error, .. } => Self::from_error(folder, error),
            // sled panics on some I/O errors. The panic message contains the original error.
            DatabaseError::Panicked { why, .. } => Self::from_message(folder, why),
            _ => None,
        };
        // sled may hide an I/O error, or report it as damage.
        reported.or_else(|| Self::find(folder))
    }

    /// Checks whether the databases of a data folder can be read and written.
    pub(crate) fn find(folder: &Path) -> Option<Self> {
        let databases = generation::DATABASES.map(|name| folder.join(name));
        let inaccessible = databases.iter().find_map(|path| check_files_accessible(path).err());
        // Each database may have a disk of its own.
        let full =
            || full_disk_error(folder).or_else(|| databases.iter().find_map(|path| full_disk_error(path)));
        inaccessible.or_else(full)
    }
}

/// Describes an I/O error of a file, with advice if the cause is known.
#[must_use]
pub fn describe_io_error(path: &Path, error: &io::Error) -> String {
    // These errors need no advice.
    let needs_no_advice = matches!(
        error.kind(),
        io::ErrorKind::NotFound | io::ErrorKind::NotADirectory | io::ErrorKind::IsADirectory
    );
    match DataDirError::from_error(path, error) {
        Some(fault) if !needs_no_advice => fault.to_string(),
        _ => format!("{}: {error}", path.display()),
    }
}

/// Reads every file of a database, and checks that it is writable. sled treats an unreadable part
/// as the end of its data and overwrites the rest, so it must not see such a disk.
///
/// # Errors
/// [`DataDirError::Io`] for the first file that cannot be read or written. A missing folder is not
/// an error.
pub(crate) fn check_files_accessible(folder: &Path) -> Result<(), DataDirError> {
    let fault = |path: &Path| {
        let path = path.to_owned();
        move |source| DataDirError::Io { path, source }
    };
    let entries = match fs::read_dir(folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        entries => entries.map_err(fault(folder))?,
    };
    let mut buffer = vec![0; READ_BUFFER_BYTES];
    for entry in entries {
        let path = entry.map_err(fault(folder))?.path();
        if generation::is_encrypted(&path) {
            check_files_accessible(&path)?;
        }
        // sled stores everything in regular files of this folder. Skip others, such as
        // `lost+found`.
        if !path.is_file() || path.ends_with(RESERVE_FILE) {
            continue;
        }
        let mut file = OpenOptions::new().read(true).write(true).open(&path).map_err(fault(&path))?;
        while file.read(&mut buffer).map_err(fault(&path))? > 0 {}
    }
    Ok(())
}

/// An error if the disk has less free space than a start needs.
fn full_disk_error(path: &Path) -> Option<DataDirError> {
    let existing = path.ancestors().find(|path| path.exists())?;
    let free_bytes = space::free_bytes(existing).ok()?;
    let missing_bytes = MIN_FREE_BYTES.checked_sub(free_bytes).filter(|missing| *missing > 0)?;
    Some(DataDirError::Full {
        path: path.to_owned(),
        mount: mount_point(existing),
        free_bytes,
        missing_bytes,
    })
}

/// The topmost folder on the same disk.
fn mount_point(path: &Path) -> PathBuf {
    let path = path.canonicalize().unwrap_or_else(|_| path.to_owned());
    let disk = |path: &Path| fs::metadata(path).map(|metadata| metadata.dev()).ok();
    let device = disk(&path);
    let mount = path.ancestors().take_while(|ancestor| disk(ancestor) == device).last();
    mount.unwrap_or(&path).to_owned()
}

/// The error number, which sled sometimes passes on only within the message.
pub(super) fn os_error_code(error: &io::Error) -> Option<i32> {
    let from_message = || {
        let text = error.to_string();
        let (_, code) = text.split_once("Os { code: ").or_else(|| text.split_once("(os error "))?;
        code.split([',', ')']).next()?.parse().ok()
    };
    error.raw_os_error().or_else(from_message)
}

fn advice(error: &io::Error) -> &'static str {
    match error.raw_os_error().map(Errno::from_raw) {
        Some(Errno::EACCES | Errno::EPERM) => "grant the master's user read and write access and restart",
        Some(Errno::EROFS) => {
            "the disk is read-only, possibly after a failure: check `dmesg`, remount it read-write and \
             restart"
        }
        Some(Errno::EMFILE | Errno::ENFILE) => {
            "raise the limit of open files (`LimitNOFILE` of a service, `ulimit -n`) and restart"
        }
        Some(Errno::EAGAIN | Errno::ENOMEM) => {
            "the host is out of processes or memory: raise the limits (`TasksMax`, `MemoryMax` of a \
             service) and restart"
        }
        Some(Errno::ENOSPC | Errno::EDQUOT) => {
            "the disk or the user's quota is full: check `df`, `df -i` and `quota`, then restart"
        }
        Some(Errno::EIO) => {
            "the disk is failing: check `dmesg`, and keep the folder because its data may be intact"
        }
        _ => "fix the cause and restart; there is no sign of damaged data",
    }
}
