//! The data of claims: backups beside restic, moves beside rsync, a local disk beside a folder, and a replicated volume
//! beside DRBD.

pub(crate) mod backups;
mod cluster;
mod database;
mod file_tree;
pub(crate) mod local_disk;
mod memory_peak;
pub(crate) mod moves;
pub(crate) mod replicated;

use clap::Args;

/// The sizes of the subjects `backups` and `moves`.
#[derive(Args)]
pub(crate) struct VolumeOptions {
    /// The numbers of files for `backups`. `moves` takes the first.
    #[arg(long, value_delimiter = ',', default_values_t = [100_000, 1_000_000])]
    files: Vec<usize>,
    /// The size of the database that `backups` pauses and `moves` moves.
    #[arg(long, default_value_t = 1024)]
    database_mib: u32,
}
