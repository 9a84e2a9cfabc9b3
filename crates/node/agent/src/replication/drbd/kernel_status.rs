//! Reads `/proc/drbd`, which needs no process, and shows each device at one instant.

use std::{fs, io};

use xebec_files::if_found;
use xebec_replication::{DeviceRole, DeviceStatus, DiskState, LinkState};

/// The text of that file.
pub(in crate::replication) struct KernelStatus(String);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::replication) struct KernelDevice {
    /// DRBD does not know `is_open`, so that is false.
    pub(in crate::replication) status: DeviceStatus,
    pub(in crate::replication) is_outdated: bool,
    pub(in crate::replication) transfer: Option<BlockTransfer>,
    /// What a resync has left, or what comparisons have found.
    pub(in crate::replication) marked_bytes: u64,
    /// Of the peer's writes.
    pub(in crate::replication) received: BlockCounter,
    /// Of this node's disk.
    pub(in crate::replication) read: BlockCounter,
}

/// A count of kibibytes. The kernel has 32 bits for their sectors.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(in crate::replication) struct BlockCounter(u64);

impl BlockCounter {
    const PERIOD: u64 = 1 << 31;

    pub(in crate::replication) fn has_grown_by(self, earlier: Self, bytes: u64) -> bool {
        self.0.wrapping_sub(earlier.0) % Self::PERIOD >= (bytes >> 10) % Self::PERIOD
    }
}

/// What runs beside the writes of pods.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::replication) enum BlockTransfer {
    ResyncIntoThisCopy,
    ResyncIntoPeer,
    Comparison,
}

impl KernelStatus {
    /// `None` while the module is not loaded.
    pub(in crate::replication) fn read() -> io::Result<Option<Self>> {
        Ok(if_found(fs::read_to_string("/proc/drbd"))?.map(Self))
    }

    /// `None` if there is no such device.
    pub(in crate::replication) fn read_device(minor: u16) -> io::Result<Option<KernelDevice>> {
        Self::read()?.map_or(Ok(None), |status| status.find_device(minor))
    }

    pub(in crate::replication) fn is_version_84(&self) -> bool {
        self.0.starts_with("version: 8.4.")
    }

    pub(in crate::replication) fn minors(&self) -> impl Iterator<Item = u32> {
        self.0.lines().filter_map(parse_minor)
    }

    pub(in crate::replication) fn has_comparison(&self) -> bool {
        self.0.contains(": cs:Verify")
    }

    /// A state that is not known is an error. So are those that last a moment, such as `Attaching`.
    fn find_device(&self, minor: u16) -> io::Result<Option<KernelDevice>> {
        let mut lines = self.0.lines().skip_while(|line| parse_minor(line) != Some(minor.into()));
        let Some(states) = lines.next() else { return Ok(None) };
        let device = parse_device(states, lines.next().unwrap_or_default());
        device.map(Some).ok_or_else(|| io::Error::other(format!("DRBD has not settled: {}", states.trim())))
    }
}

fn parse_minor(line: &str) -> Option<u32> {
    line.split_once(": cs:")?.0.trim().parse().ok()
}

fn find_field<'a>(line: &'a str, name: &str) -> Option<&'a str> {
    line.split_whitespace().find_map(|word| word.strip_prefix(name))
}

fn parse_device(states: &str, counters: &str) -> Option<KernelDevice> {
    let connection = find_field(states, "cs:")?;
    if connection == "Unconfigured" {
        return parse_device("cs:StandAlone ro:Secondary/Unknown ds:Diskless/DUnknown r-----", "wo:f");
    }
    let (role, peer_role) = find_field(states, "ro:")?.split_once('/')?;
    let (disk, peer_disk) = find_field(states, "ds:")?.split_once('/')?;
    let link = match connection {
        "StandAlone" => LinkState::StandAlone,
        "Disconnecting" | "Unconnected" | "Timeout" | "BrokenPipe" | "NetworkFailure" | "ProtocolError"
        | "TearDown" | "WFConnection" | "WFReportParams" => LinkState::Connecting,
        _ => LinkState::Connected { peer_role: parse_role(peer_role)?, peer_disk: parse_disk(peer_disk)? },
    };
    // After a flush has failed, DRBD keeps the disk and sends no more flushes.
    let flushes = find_field(counters, "wo:")? == "f";
    let status = DeviceStatus {
        role: parse_role(role)?,
        disk: if flushes { parse_disk(disk)? } else { DiskState::Diskless },
        link,
        is_suspended: states.split_whitespace().next_back()?.starts_with('s'),
        is_open: false,
    };
    let count =
        |name: &str| find_field(counters, name).and_then(|text| text.parse::<u64>().ok()).unwrap_or(0);
    let transfer = match connection {
        "SyncTarget" | "PausedSyncT" => Some(BlockTransfer::ResyncIntoThisCopy),
        "SyncSource" | "PausedSyncS" => Some(BlockTransfer::ResyncIntoPeer),
        "VerifyS" | "VerifyT" => Some(BlockTransfer::Comparison),
        _ => None,
    };
    Some(KernelDevice {
        status,
        is_outdated: disk == "Outdated",
        transfer,
        marked_bytes: count("oos:") << 10,
        received: BlockCounter(count("nr:")),
        read: BlockCounter(count("dr:")),
    })
}

fn parse_role(word: &str) -> Option<DeviceRole> {
    match word {
        "Primary" => Some(DeviceRole::Primary),
        "Secondary" => Some(DeviceRole::Secondary),
        _ => None,
    }
}

fn parse_disk(word: &str) -> Option<DiskState> {
    match word {
        "Diskless" | "Failed" => Some(DiskState::Diskless),
        "Inconsistent" => Some(DiskState::Inconsistent),
        "Consistent" | "Outdated" => Some(DiskState::Consistent),
        "UpToDate" => Some(DiskState::UpToDate),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    const TEXT: &str = "\
version: 8.4.11 (api:1/proto:86-101)
srcversion: 0

 1: cs:Connected ro:Primary/Secondary ds:UpToDate/UpToDate C r-----
    ns:8 nr:0 dw:8 dr:0 al:1 bm:0 lo:0 pe:0 ua:0 ap:0 ep:1 wo:f oos:0
 2: cs:WFConnection ro:Primary/Unknown ds:UpToDate/DUnknown C s-----
    ns:8 nr:0 dw:8 dr:0 al:1 bm:0 lo:0 pe:0 ua:0 ap:1 ep:1 wo:f oos:4
 3: cs:SyncTarget ro:Secondary/Primary ds:Inconsistent/UpToDate C r-----
    ns:0 nr:8 dw:8 dr:0 al:0 bm:0 lo:0 pe:0 ua:0 ap:0 ep:1 wo:f oos:2
\t[==========>.........] sync'ed: 50.0% (2/4)K
 4: cs:StandAlone ro:Secondary/Unknown ds:UpToDate/DUnknown   r-----
    ns:0 nr:8 dw:8 dr:0 al:0 bm:0 lo:0 pe:0 ua:0 ap:0 ep:1 wo:d oos:0
 5: cs:Unconfigured
 6: cs:StandAlone ro:Secondary/Unknown ds:Attaching/DUnknown   r-----
    ns:0 nr:0 dw:0 dr:0 al:0 bm:0 lo:0 pe:0 ua:0 ap:0 ep:1 wo:f oos:0
";

    #[test]
    fn a_counter_may_wrap_during_a_comparison() {
        let start = BlockCounter(BlockCounter::PERIOD - 1);
        assert_eq!([2, 3].map(|now| BlockCounter(now).has_grown_by(start, 4096)), [false, true]);
    }

    #[test]
    fn each_device_is_read_and_a_failed_flush_is_a_failed_disk() {
        let status = KernelStatus(TEXT.to_owned());
        assert!(status.is_version_84() && status.minors().eq(1..=6));
        let describe = |minor| match status.find_device(minor) {
            Ok(Some(KernelDevice { status: it, transfer, marked_bytes, .. })) => {
                format!(
                    "{:?} {:?} {:?} {} {transfer:?} {marked_bytes}\n",
                    it.role, it.disk, it.link, it.is_suspended
                )
            }
            Ok(None) => "none\n".to_owned(),
            Err(error) => format!("{error}\n"),
        };
        expect![[r#"
            Primary UpToDate Connected { peer_role: Secondary, peer_disk: UpToDate } false None 0
            Primary UpToDate Connecting true None 4096
            Secondary Inconsistent Connected { peer_role: Primary, peer_disk: UpToDate } false Some(ResyncIntoThisCopy) 2048
            Secondary Diskless StandAlone false None 0
            Secondary Diskless StandAlone false None 0
            DRBD has not settled: 6: cs:StandAlone ro:Secondary/Unknown ds:Attaching/DUnknown   r-----
            none
        "#]]
        .assert_eq(&String::from_iter((1..=7).map(describe)));
    }
}
