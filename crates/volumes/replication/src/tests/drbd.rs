//! A model of two DRBD 8.4 devices, with `--protocol=C`, `--fencing=resource-and-stonith` and
//! `--on-no-data-accessible=suspend-io`. Each has its metadata in the file of its data, so writing that flushes both.
//!
//! It has no blocks. It only knows whether a copy has all writes that were confirmed to a pod.

mod handshake;

use xebec_volume_records::replication::CopySide;

use crate::{CopyCommand, DeviceRole, DeviceStatus, DiskState, LinkState, LocalCopy};

/// What DRBD's identifiers say of a copy, beside those of its peer. The greater one is the source of a resync.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum DataGeneration {
    #[default]
    Shared,
    /// It has not heard that the resync from it has ended. Until then, it begins no generation of its own.
    StillSource,
    Own,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct CopyFile {
    /// It has each confirmed write, at least in a cache.
    is_whole: bool,
    is_whole_on_disk: bool,
    /// It has dropped writes that the peer takes for flushed, so a resync leaves them out.
    pub(super) has_holes: bool,
    is_consistent: bool,
    generation: DataGeneration,
    is_primary: bool,
    has_crashed_as_primary: bool,
    /// It knows that its peer lacks writes, and so does not stall for it.
    is_peer_outdated: bool,
    pub(super) epoch: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct KernelDevice {
    status: DeviceStatus,
    discards_changes: bool,
    /// A write is on this disk, and waits for the peer.
    has_pending_write: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct DevicePair {
    pub(super) files: [Option<CopyFile>; 2],
    devices: [Option<KernelDevice>; 2],
    /// Each side notices the end of the connection in its own time.
    is_connected: bool,
    /// The only whole copy was overwritten, or a write was confirmed on top of data that lacks an earlier one.
    pub(super) has_lost_write: bool,
}

/// What the kernels do by themselves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum KernelEvent {
    Write,
    NoticeLostLink,
    Handshake,
    FinishResync,
    NoticeFinishedResync,
}

impl CopyFile {
    fn flush(&mut self) {
        self.is_whole_on_disk = self.is_whole;
    }

    fn begin_generation(&mut self) {
        if self.generation == DataGeneration::Shared {
            self.generation = DataGeneration::Own;
            self.flush();
        }
    }

    fn lose_cache(&mut self) {
        self.is_whole = self.is_whole_on_disk;
    }

    fn miss_write(&mut self) {
        self.is_whole = false;
        self.is_whole_on_disk = false;
    }
}

/// Each method returns `None` if what it describes cannot happen. The caller then drops the changed pair.
impl DevicePair {
    pub(super) fn new() -> Self {
        let first =
            CopyFile { is_whole: true, is_whole_on_disk: true, is_consistent: true, ..CopyFile::default() };
        Self { files: [Some(first), None], devices: [None; 2], is_connected: false, has_lost_write: false }
    }

    pub(super) fn swap_sides(&mut self) {
        self.files.reverse();
        self.devices.reverse();
    }

    pub(super) fn observe(&self, side: CopySide) -> LocalCopy {
        match (self.files[side.index()], self.status(side)) {
            (None, _) => LocalCopy::Missing,
            (Some(_), None) => LocalCopy::Detached,
            (Some(_), Some(status)) => LocalCopy::Attached(status),
        }
    }

    pub(super) fn status(&self, side: CopySide) -> Option<DeviceStatus> {
        Some(self.devices[side.index()]?.status)
    }

    /// Whether some confirmed write is nowhere but in the cache of this side.
    pub(super) fn has_only_cached_write(&self, side: CopySide) -> bool {
        let is_cached = self.files[side.index()].is_some_and(|file| file.is_whole && !file.is_whole_on_disk);
        is_cached && self.files[side.peer().index()].is_some_and(|file| !file.is_whole)
    }

    pub(super) fn cut_link(&mut self) {
        self.is_connected = false;
    }

    pub(super) fn cut_power(&mut self, side: CopySide) {
        self.is_connected = false;
        self.devices[side.index()] = None;
        if let Some(file) = self.file(side) {
            file.lose_cache();
        }
    }

    /// It works again at the next attach, and its metadata tells nothing of the failure.
    pub(super) fn fail_disk(&mut self, side: CopySide) -> Option<()> {
        let file = self.working_file(side)?;
        file.has_holes |= file.is_whole && !file.is_whole_on_disk;
        file.lose_cache();
        self.deliver_finished_resync(side.peer());
        self.device(side)?.status.disk = DiskState::Diskless;
        let own = self.status(side)?;
        if self.is_connected {
            self.tell_peer(side);
            let peer = self.status(side.peer())?;
            if peer.disk == DiskState::UpToDate && [own.role, peer.role].contains(&DeviceRole::Primary) {
                self.file(side.peer())?.begin_generation();
            }
            if let Some(file) = self.working_file(side.peer()) {
                file.is_peer_outdated = false;
            }
            self.suspend_without_data(side.peer());
        }
        self.suspend_without_data(side);
        Some(())
    }

    pub(super) fn run(&mut self, side: CopySide, command: CopyCommand) -> Option<()> {
        match command {
            CopyCommand::Create => self.files[side.index()] = Some(CopyFile::default()),
            CopyCommand::Remove => {
                self.note_overwrite(side);
                self.devices[side.index()] = None;
                self.files[side.index()] = None;
            }
            CopyCommand::Attach => self.attach(side)?,
            CopyCommand::Detach => self.devices[side.index()] = None,
            CopyCommand::Connect { discards_changes } => {
                let device = self.device(side)?;
                assert_eq!(device.status.link, LinkState::StandAlone);
                device.status.link = LinkState::Connecting;
                device.discards_changes = discards_changes;
            }
            CopyCommand::Disconnect => {
                if matches!(self.status(side)?.link, LinkState::Connected { .. }) {
                    self.lose_link(side)?;
                }
                let device = self.device(side)?;
                device.status.link = LinkState::StandAlone;
                device.discards_changes = false;
            }
            CopyCommand::Flush => self.working_file(side)?.flush(),
            CopyCommand::Promote => self.promote(side)?,
            CopyCommand::GoOnAlone => self.go_on_alone(side)?,
            CopyCommand::Open { epoch } => {
                self.working_file(side)?.epoch = epoch;
                let status = &mut self.device(side)?.status;
                assert_eq!(status.role, DeviceRole::Primary);
                status.is_open = true;
            }
            CopyCommand::Close => {
                let device = self.device(side)?;
                device.status.is_open = false;
                device.has_pending_write = false;
            }
            CopyCommand::EndStall => self.resume(side)?,
            CopyCommand::Demote => self.demote(side)?,
        }
        Some(())
    }

    pub(super) fn happen(&mut self, side: CopySide, event: KernelEvent) -> Option<()> {
        let status = self.status(side)?;
        match (event, status.link) {
            (KernelEvent::Write, _) if status.is_open && !status.is_suspended => self.write(side),
            (KernelEvent::NoticeLostLink, LinkState::Connected { .. }) if !self.is_connected => {
                self.lose_link(side)
            }
            (KernelEvent::Handshake, LinkState::Connecting) => self.shake_hands(side),
            (KernelEvent::FinishResync, LinkState::Connected { peer_disk: DiskState::UpToDate, .. })
                if self.is_connected && status.disk == DiskState::Inconsistent =>
            {
                let source = self.file(side.peer())?;
                source.generation = DataGeneration::StillSource;
                let is_source_whole = source.is_whole;
                let file = self.file(side)?;
                file.is_whole = is_source_whole && !file.has_holes;
                file.is_consistent = true;
                file.flush();
                self.device(side)?.status.disk = DiskState::UpToDate;
                Some(())
            }
            (KernelEvent::NoticeFinishedResync, _) => self.notice_finished_resync(side),
            _ => None,
        }
    }

    fn note_overwrite(&mut self, side: CopySide) {
        let [own, peer] = [side, side.peer()].map(|side| self.files[side.index()]);
        self.has_lost_write |=
            own.is_some_and(|file| file.is_whole) && peer.is_some_and(|file| !file.is_whole);
    }

    fn file(&mut self, side: CopySide) -> Option<&mut CopyFile> {
        self.files[side.index()].as_mut()
    }

    fn working_file(&mut self, side: CopySide) -> Option<&mut CopyFile> {
        if self.status(side)?.disk == DiskState::Diskless { None } else { self.file(side) }
    }

    fn device(&mut self, side: CopySide) -> Option<&mut KernelDevice> {
        self.devices[side.index()].as_mut()
    }

    fn tell_peer(&mut self, side: CopySide) -> Option<()> {
        let own = self.status(side)?;
        self.device(side.peer())?.status.link =
            LinkState::Connected { peer_role: own.role, peer_disk: own.disk };
        Some(())
    }

    /// For a message that follows the end of a resync on the connection, if one has ended.
    fn deliver_finished_resync(&mut self, side: CopySide) {
        let mut pair = *self;
        if pair.notice_finished_resync(side).is_some() {
            *self = pair;
        }
    }

    fn notice_finished_resync(&mut self, side: CopySide) -> Option<()> {
        let LinkState::Connected { peer_disk: DiskState::Inconsistent, .. } = self.status(side)?.link else {
            return None;
        };
        if !self.is_connected || self.status(side.peer())?.disk != DiskState::UpToDate {
            return None;
        }
        if let Some(file) = self.working_file(side) {
            file.generation = DataGeneration::Shared;
            file.is_peer_outdated = false;
            file.has_crashed_as_primary = false;
        }
        self.tell_peer(side.peer())
    }

    fn suspend_without_data(&mut self, side: CopySide) -> Option<()> {
        let status = &mut self.device(side)?.status;
        let has_good_peer =
            matches!(status.link, LinkState::Connected { peer_disk: DiskState::UpToDate, .. });
        status.is_suspended |=
            status.role == DeviceRole::Primary && status.disk != DiskState::UpToDate && !has_good_peer;
        Some(())
    }

    fn attach(&mut self, side: CopySide) -> Option<()> {
        let file = self.file(side)?;
        file.has_holes &= file.is_consistent;
        file.has_crashed_as_primary |= std::mem::take(&mut file.is_primary);
        let disk = match (file.is_consistent, file.is_peer_outdated) {
            (false, _) => DiskState::Inconsistent,
            (true, false) => DiskState::Consistent,
            (true, true) => DiskState::UpToDate,
        };
        let status = DeviceStatus {
            role: DeviceRole::Secondary,
            disk,
            link: LinkState::StandAlone,
            is_suspended: false,
            is_open: false,
        };
        self.devices[side.index()] =
            Some(KernelDevice { status, discards_changes: false, has_pending_write: false });
        Some(())
    }

    fn write(&mut self, side: CopySide) -> Option<()> {
        let is_connected = self.is_connected;
        let device = self.device(side)?;
        device.has_pending_write = true;
        let waits_for_peer = !is_connected && matches!(device.status.link, LinkState::Connected { .. });
        if waits_for_peer { Some(()) } else { self.confirm_pending_write(side) }
    }

    /// The peer gets the write if it is connected, but does not flush it.
    fn confirm_pending_write(&mut self, side: CopySide) -> Option<()> {
        if !std::mem::take(&mut self.device(side)?.has_pending_write) {
            return Some(());
        }
        let peer = side.peer();
        let reaches_peer = self.is_connected && self.working_file(peer).is_some();
        let base = match self.working_file(side) {
            Some(_) => side,
            None if reaches_peer => peer,
            None => return Some(()),
        };
        self.has_lost_write |= !self.file(base)?.is_whole;
        let own = self.file(side)?;
        if base == side {
            own.flush()
        } else {
            own.miss_write()
        }
        match self.file(peer) {
            Some(file) if reaches_peer => file.is_whole_on_disk = false,
            Some(file) => file.miss_write(),
            None => {}
        }
        Some(())
    }

    fn lose_link(&mut self, side: CopySide) -> Option<()> {
        let status = self.status(side)?;
        let LinkState::Connected { peer_disk, .. } = status.link else { return None };
        self.is_connected = false;
        self.device(side)?.status.link = LinkState::Connecting;
        if status.role == DeviceRole::Secondary {
            Some(())
        } else if status.disk == DiskState::UpToDate && peer_disk == DiskState::Inconsistent {
            self.confirm_pending_write(side)
        } else {
            self.device(side)?.status.is_suspended = true;
            Some(())
        }
    }

    fn resume(&mut self, side: CopySide) -> Option<()> {
        if std::mem::take(&mut self.device(side)?.status.is_suspended)
            && let Some(file) = self.working_file(side)
        {
            file.begin_generation();
        }
        self.confirm_pending_write(side)
    }

    fn promote(&mut self, side: CopySide) -> Option<()> {
        let status = self.status(side)?;
        let is_allowed = match status.link {
            LinkState::Connected { peer_role, .. } => self.is_connected && peer_role == DeviceRole::Secondary,
            _ => self.file(side)?.is_peer_outdated,
        };
        if !is_allowed || status.disk != DiskState::UpToDate {
            return None;
        }
        // The end of a resync reaches the peer first, since both use one connection.
        self.deliver_finished_resync(side.peer());
        let has_peer_disk = self.is_connected && self.working_file(side.peer()).is_some();
        let file = self.file(side)?;
        file.is_primary = true;
        if !has_peer_disk {
            file.begin_generation();
        }
        file.flush();
        self.set_role(side, DeviceRole::Primary)
    }

    /// Force makes any disk up to date.
    fn go_on_alone(&mut self, side: CopySide) -> Option<()> {
        if self.status(side)?.role == DeviceRole::Secondary {
            let file = self.working_file(side)?;
            file.is_consistent = true;
            file.is_peer_outdated = true;
            self.device(side)?.status.disk = DiskState::UpToDate;
            self.promote(side)?;
        }
        self.resume(side)
    }

    /// ext4 ends an unmount with a write that waits for the peer's flush. The link may have broken just after that.
    fn demote(&mut self, side: CopySide) -> Option<()> {
        if self.is_connected
            && let Some(file) = self.working_file(side.peer())
        {
            file.flush();
        }
        let status = self.status(side)?;
        let waits_for_peer =
            status.is_suspended || matches!(status.link, LinkState::Connected { .. }) && !self.is_connected;
        let peer = self.files[side.peer().index()];
        if waits_for_peer && !peer.is_some_and(|file| file.is_whole_on_disk) {
            return None;
        }
        if let Some(file) = self.working_file(side) {
            file.is_primary = false;
        }
        self.device(side)?.status.is_open = false;
        self.set_role(side, DeviceRole::Secondary)
    }

    fn set_role(&mut self, side: CopySide, role: DeviceRole) -> Option<()> {
        self.device(side)?.status.role = role;
        if self.is_connected
            && let LinkState::Connected { peer_role, .. } = &mut self.device(side.peer())?.status.link
        {
            *peer_role = role;
        }
        Some(())
    }
}
