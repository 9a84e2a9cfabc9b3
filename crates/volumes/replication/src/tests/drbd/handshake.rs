//! What two devices do when they connect: they refuse each other, or one may overwrite the other.

use xebec_volume_records::replication::CopySide;

use super::{CopyFile, DataGeneration, DevicePair};
use crate::{DeviceRole, DiskState, LinkState};

enum HandshakeOutcome {
    /// Both sides stand alone afterwards.
    Refused,
    Equal,
    ResyncFrom(CopySide),
}

impl DevicePair {
    /// `side` wins where DRBD would draw lots.
    pub(super) fn shake_hands(&mut self, side: CopySide) -> Option<()> {
        let own = self.status(side)?;
        let peer = self.status(side.peer())?;
        if peer.link != LinkState::Connecting {
            return None;
        }
        // A stalled primary cannot resend to a peer that has rebooted. It confirms its writes, and connects anew.
        for (stalled, status, other) in [(side, own, peer), (side.peer(), peer, own)] {
            let has_rebooted_peer = status.is_suspended && other.disk == DiskState::Consistent;
            if has_rebooted_peer
                && self.working_file(stalled).is_some_and(|file| file.generation == DataGeneration::Shared)
            {
                self.file(stalled)?.begin_generation();
                return self.confirm_pending_write(stalled);
            }
        }
        let outcome = self.compare(side)?;
        for side in CopySide::BOTH {
            let device = self.device(side)?;
            device.discards_changes = false;
            device.status.link = LinkState::StandAlone;
        }
        match outcome {
            HandshakeOutcome::Refused => return Some(()),
            HandshakeOutcome::Equal => {}
            HandshakeOutcome::ResyncFrom(source) => {
                self.file(source)?.generation = DataGeneration::Own;
                self.file(source)?.flush();
                self.note_overwrite(source.peer());
                let target = self.file(source.peer())?;
                *target =
                    CopyFile { epoch: target.epoch, has_holes: target.has_holes, ..CopyFile::default() };
                self.device(source.peer())?.status.disk = DiskState::Inconsistent;
            }
        }
        self.is_connected = true;
        for side in CopySide::BOTH {
            let status = &mut self.device(side)?.status;
            if status.disk == DiskState::Consistent {
                status.disk = DiskState::UpToDate;
            }
            status.is_suspended = false;
            self.tell_peer(side)?;
        }
        for side in CopySide::BOTH {
            let peer_disk = self.status(side.peer())?.disk;
            let has_primary = [own.role, peer.role].contains(&DeviceRole::Primary);
            if let Some(file) = self.working_file(side) {
                file.is_peer_outdated = peer_disk == DiskState::Inconsistent;
                if has_primary && peer_disk == DiskState::Diskless {
                    file.begin_generation();
                }
            }
            self.confirm_pending_write(side)?;
        }
        Some(())
    }

    fn compare(&self, side: CopySide) -> Option<HandshakeOutcome> {
        let devices = [self.devices[side.index()]?, self.devices[side.peer().index()]?];
        let files = [self.files[side.index()]?, self.files[side.peer().index()]?];
        let disks = devices.map(|device| device.status.disk);
        let is_primary = devices.map(|device| device.status.role == DeviceRole::Primary);
        if is_primary == [true; 2] {
            return Some(HandshakeOutcome::Refused);
        }
        if let Some(failed) = disks.iter().position(|disk| *disk == DiskState::Diskless) {
            // A primary without a disk takes only the data that it has shown before.
            let is_other_data = files[failed].generation != DataGeneration::Shared
                || disks[1 - failed] != DiskState::UpToDate;
            return Some(if is_primary[failed] && is_other_data {
                HandshakeOutcome::Refused
            } else {
                HandshakeOutcome::Equal
            });
        }
        let is_consistent = disks.map(|disk| disk != DiskState::Inconsistent);
        let has_crashed = files.map(|file| file.has_crashed_as_primary);
        let is_newer = match files.map(|file| file.generation) {
            _ if is_consistent != [true; 2] => is_consistent,
            [DataGeneration::Own, DataGeneration::Own] => {
                match devices.map(|device| !device.discards_changes) {
                    [own, peer] if own == peer => return Some(HandshakeOutcome::Refused),
                    keeps_changes => keeps_changes,
                }
            }
            [own, peer] if own != peer => [own > peer, peer > own],
            _ if has_crashed.contains(&true) && is_primary.contains(&true) => is_primary,
            _ => has_crashed,
        };
        Some(match is_newer {
            [false, false] => HandshakeOutcome::Equal,
            [true, _] if !is_primary[1] => HandshakeOutcome::ResyncFrom(side),
            [false, true] if !is_primary[0] => HandshakeOutcome::ResyncFrom(side.peer()),
            _ => HandshakeOutcome::Refused,
        })
    }
}
