//! The record of a replicated volume's two copies. `xebec-replication` decides how it changes.

mod comparison;
mod record;
mod stored_volume;

pub use self::comparison::{
    BLOCK_BYTES, BlockSuspicion, ComparisonTask, CopyComparison, MAX_SUSPECT_BLOCKS, SuspectBlock,
};
pub use self::record::{CopyRecord, CopySide, CopyStanding, NotCurrent, VolumeRecord};
pub use self::stored_volume::{
    CopyMember, CopyReport, CopyState, CopyWait, LossRefusal, REPLICATION, ReplicatedVolume,
};
