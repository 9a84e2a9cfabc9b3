//! Errors that keep a master from starting, or stop it.

use std::io;
use std::path::PathBuf;

use xebec_raft::identity;

/// Why a master does not start, or stops. The message says what to do.
#[derive(Debug, thiserror::Error)]
pub enum MasterError {
    /// A file cannot be read or written.
    #[error("{}", xebec_raft::describe_io_error(.path, .source))]
    Io {
        /// The file.
        path: PathBuf,
        /// The underlying error.
        #[source]
        source: io::Error,
    },
    /// A port is in use, or its address does not belong to this host.
    #[error("{field} = {address:?}: {source}: {}", listen_advice(.source))]
    Listen {
        /// The configuration's field.
        field: &'static str,
        /// Its value.
        address: String,
        /// The underlying error.
        #[source]
        source: io::Error,
    },
    /// The identity in the data folder cannot be used.
    #[error(transparent)]
    Identity(#[from] identity::IdentityError),
    /// The replicated store did not start.
    #[error(transparent)]
    Store(#[from] xebec_raft::StartError),
    /// The replicated store refused a proposal.
    #[error(transparent)]
    Propose(#[from] xebec_raft::ProposeError),
    /// This master is too old for the cluster.
    #[error(transparent)]
    FeatureLevel(#[from] xebec_raft::FeatureLevelError),
    /// The data folder cannot get the configured encryption.
    #[error(transparent)]
    Encryption(#[from] xebec_raft::EncryptionError),
    /// A certificate or a key.
    #[error("certificates: {0}")]
    Certificate(String),
    /// The data folder has data, and lacks the identity that belongs to it.
    #[error(
        "{} is missing, but the folder has data of a cluster ({found}), so nothing was changed: put this \
         master's file back and restart; if it is lost, {}",
        .data_dir.join(identity::FILE).display(),
        identity::rejoin_instructions(&.data_dir.join(identity::FILE), .name)
    )]
    LostIdentity {
        /// The first of the files and folders that have data.
        found: &'static str,
        /// The master's name.
        name: String,
        /// Its data folder.
        data_dir: PathBuf,
    },
    /// A small file of this master is missing or damaged. Its databases may be intact.
    #[error(
        "{}: {why}: the file is damaged: {cure}, and restart; if there is no copy, {}",
        .data_dir.join(.file).display(),
        identity::rejoin_instructions(&.data_dir.join("pki"), .name)
    )]
    Damaged {
        /// The file, relative to the data folder.
        file: &'static str,
        /// What is wrong with it.
        why: String,
        /// Where to get an intact one.
        cure: &'static str,
        /// The master's name.
        name: String,
        /// Its data folder.
        data_dir: PathBuf,
    },
    /// The cluster refused this master, or cannot be reached.
    #[error("join: {0}")]
    Join(String),
    /// Raft has stopped on this master: a disk failure, or an entry that cannot be applied.
    #[error("Raft has stopped on this master: {0}")]
    Stopped(String),
    /// This master has found its data to be wrong. Its next start gets it anew from the others.
    #[error("this master has stopped, because {0}: restart it, and it rebuilds its data from the others")]
    NeedsRebuild(String),
    /// This master was removed from the cluster.
    #[error(
        "master {name} was removed from the cluster; to join again: {}",
        identity::fresh_join_instructions(.data_dir)
    )]
    Removed {
        /// Its name.
        name: String,
        /// Its data folder.
        data_dir: PathBuf,
    },
    /// A restore or a recovery has replaced this master's cluster.
    #[error(
        "this master's cluster was replaced by the one that was restored or recovered at {successor}; to join that \
         one: {}; to go on with this master's data instead, stop all masters and run `xebec recover` here",
        identity::fresh_join_instructions(.data_dir)
    )]
    Replaced {
        /// The client address of a master of the later cluster.
        successor: String,
        /// This master's data folder.
        data_dir: PathBuf,
    },
    /// The operation is not possible, such as a first start without `bootstrap` or `join`.
    #[error("{0}")]
    Refused(String),
}

fn listen_advice(error: &io::Error) -> &'static str {
    match error.kind() {
        io::ErrorKind::AddrNotAvailable => "set an address that this host has now",
        _ => "choose a free port on this host, or stop the process using it",
    }
}

impl From<rcgen::Error> for MasterError {
    fn from(error: rcgen::Error) -> Self {
        Self::Certificate(error.to_string())
    }
}

impl From<rustls::Error> for MasterError {
    fn from(error: rustls::Error) -> Self {
        Self::Certificate(error.to_string())
    }
}
