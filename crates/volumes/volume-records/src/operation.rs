//! What is being done to a built-in volume. It has one operation at a time, and all who ask read it from here.

use xebec_apimachinery::object::Object;

use crate::volume_move::{MOVE_TO, MoveStatus, closed_for};
use crate::volume_restore::{RESTORE, RestoreOrder, RestorePhase};

/// The operation that a volume's annotations describe.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum VolumeOperation {
    /// Its data goes to another node, or into a volume of another class.
    Move {
        /// The node.
        target: String,
        /// The last pass has begun.
        is_closed: bool,
        /// See [`MoveStatus::obstacle`].
        obstacle: Option<String>,
    },
    /// Its data is replaced, or a restored cluster looks for it.
    Restore(RestoreOrder),
    /// It has an order that this release cannot read, so nobody knows what state its data is in.
    Unreadable,
}

impl VolumeOperation {
    /// A restore goes before a move, which anybody with the right to the volume can ask for at any time.
    #[must_use]
    pub fn from_volume(volume: &Object) -> Option<Self> {
        match RestoreOrder::from_volume(volume) {
            Some(order) if order.phase != RestorePhase::Failed => Some(Self::Restore(order)),
            None if volume.annotation(RESTORE).is_some() => Some(Self::Unreadable),
            _ => {
                let target = volume.annotation(MOVE_TO)?.to_owned();
                let obstacle = MoveStatus::from_volume(volume).and_then(|status| status.obstacle);
                Some(Self::Move { target, is_closed: closed_for(volume).is_some(), obstacle })
            }
        }
    }

    /// Whether no pod may start with the volume.
    #[must_use]
    pub fn closes_volume(&self) -> bool {
        match self {
            Self::Move { is_closed, .. } => *is_closed,
            Self::Restore(order) => order.closes_volume() || order.phase == RestorePhase::Checking,
            Self::Unreadable => true,
        }
    }

    /// A disruption budget can hold a move up for days, so backups go on meanwhile.
    #[must_use]
    pub fn allows_backup(&self) -> bool {
        matches!(self, Self::Move { is_closed: false, obstacle: Some(_), .. })
    }

    /// Why nothing else can be done to the claim now, and what ends that.
    #[must_use]
    pub fn describe_obstacle(&self) -> String {
        match self {
            Self::Move { target, .. } => format!("the claim is moving to node {target}: wait for that"),
            Self::Restore(_) => "the claim is being restored: wait for that".to_owned(),
            Self::Unreadable => format!(
                "the annotation {RESTORE} of the claim's volume cannot be read: upgrade this host, or restore the claim"
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use xebec_model::object::metadata::ANNOTATIONS;

    use super::*;
    use crate::volume_restore::BackupChoice;

    #[test]
    fn an_order_that_cannot_be_read_closes_the_volume() {
        let mut volume = Object::default();
        assert_eq!(VolumeOperation::from_volume(&volume), None);
        ANNOTATIONS.insert(&mut volume, MOVE_TO, "n2");
        let read = |volume: &Object| {
            let operation = VolumeOperation::from_volume(volume).expect("it has one");
            (operation.closes_volume(), operation.allows_backup())
        };
        assert_eq!(read(&volume), (false, false));
        MoveStatus { obstacle: Some("a budget".to_owned()), ..MoveStatus::default() }.set(&mut volume);
        assert_eq!(read(&volume), (false, true));

        let order = RestoreOrder::new("1".to_owned(), BackupChoice::Named("data".to_owned()));
        order.set(&mut volume);
        assert_eq!(read(&volume), (false, false));
        let of_a_later_release = volume.annotation(RESTORE).expect("it is set").replace("Copying", "Merging");
        ANNOTATIONS.insert(&mut volume, RESTORE, of_a_later_release);
        assert_eq!(read(&volume), (true, false));

        RestoreOrder { phase: RestorePhase::Failed, ..order }.set(&mut volume);
        assert_eq!(read(&volume), (false, true));
    }
}
