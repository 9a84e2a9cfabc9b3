//! What a node sees of its own copy. The words are DRBD's, and the same in its versions 8.4 and 9.

/// A copy on its node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum LocalCopy {
    /// The node has no file with the copy's ID, as after it was installed anew.
    Missing,
    /// The file exists, and DRBD has no device for it.
    Detached,
    /// DRBD has a device for it.
    Attached(DeviceStatus),
}

/// The state of a DRBD device.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct DeviceStatus {
    /// Only a primary can be opened.
    pub role: DeviceRole,
    /// Of this node's copy.
    pub disk: DiskState,
    /// The connection may have broken seconds ago.
    pub link: LinkState,
    /// It has lost its peer or its last good disk, and confirms nothing.
    pub is_suspended: bool,
    /// From the start of an `Open` until a `Close` has ended.
    pub is_open: bool,
}

/// The role of a device.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum DeviceRole {
    /// It takes writes.
    Primary,
    /// It gets those of its peer.
    Secondary,
}

/// What DRBD believes of a disk. Only the record knows whether the peer has gone on without it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum DiskState {
    /// It has failed. That includes a failed flush, after which DRBD goes on without flushes.
    Diskless,
    /// It is blank, or its resync has not ended.
    Inconsistent,
    /// It has just been attached, or its resync is about to begin. DRBD calls the latter `Outdated`.
    Consistent,
    /// It had all writes when it last heard of its peer.
    UpToDate,
}

/// The connection to the peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum LinkState {
    /// It neither makes nor takes one.
    StandAlone,
    /// It connects as soon as the peer answers.
    Connecting,
    /// Writes go to the peer too.
    Connected {
        /// The role of the peer.
        peer_role: DeviceRole,
        /// The disk of the peer.
        peer_disk: DiskState,
    },
}

impl DeviceStatus {
    /// Whether it is connected, and has seen the end of any resync.
    #[must_use]
    pub fn is_in_sync(&self) -> bool {
        self.disk == DiskState::UpToDate
            && matches!(self.link, LinkState::Connected { peer_disk: DiskState::UpToDate, .. })
    }
}
