//! The room for local disks that a node offers to the scheduler.

use xebec_apimachinery::quantity::Quantity;

/// A node offers this much less than it has, in percent. It reports anew once that margin is used up, or has doubled.
const MARGIN_PERCENT: u64 = 5;

/// What a node tells the scheduler.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum DiskRoom {
    /// The stored figure stays until the node has measured.
    #[default]
    Unknown,
    /// The host lacks the programs or the module.
    Unsupported,
    Mebibytes(u64),
}

impl DiskRoom {
    /// The report that follows a measurement. A disk in normal use changes it rarely.
    pub(crate) fn after_measuring(self, room_bytes: u64) -> Self {
        let room = room_bytes >> 20;
        let margin = room * MARGIN_PERCENT / 100;
        match self {
            Self::Mebibytes(offered) if (room - 2 * margin..=room).contains(&offered) => self,
            _ => Self::Mebibytes(room - margin),
        }
    }

    /// The value of the Node's annotation, as in a merge patch. `None` leaves it as it is.
    pub(crate) fn annotation(self) -> Option<xebec_json::Value> {
        match self {
            Self::Unknown => None,
            Self::Unsupported => Some(xebec_json::Value::Null),
            Self::Mebibytes(room) => {
                Some(Quantity::from_bytes(i64::try_from(room << 20).ok()?).to_string().into())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_never_offers_more_than_it_has_and_ignores_small_changes() {
        let mut room = DiskRoom::Unknown;
        let offers = [1000, 960, 1040, 940, 1100, 0].map(|mebibytes: u64| {
            room = room.after_measuring(mebibytes << 20);
            room
        });
        assert_eq!(offers, [950, 950, 950, 893, 1045, 0].map(DiskRoom::Mebibytes));
    }
}
