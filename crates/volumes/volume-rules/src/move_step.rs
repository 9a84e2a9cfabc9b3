//! The next step of a move. It is the same whether the leader copies a folder or DRBD copies a disk.
//!
//! ```text
//!   Copy ─► Wait while anything hinders ─► Copy what has changed ─► Close ─► StopPods ─► Commit
//!   ╰──────────────────── the pods run ────────────────────────╯    ╰──── no pod starts ────╯
//! ```

use xebec_volume_records::volume_move::MovePhase;

/// How far the target has got in one attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MoveProgress {
    /// It lacks more than the pods could wait for.
    Behind,
    /// It lacks only what the pods have just written.
    Whole,
    /// The pods have ended, and it has all.
    Final,
    /// The volume names it already.
    Arrived,
}

/// Why the pods are not stopped yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MoveHindrance {
    /// They would wait for another volume of theirs, which is still being copied.
    Companion,
    /// They would wait for the end of a backup.
    Backup,
    /// One of them may not be evicted, for this cause.
    Eviction(String),
}

/// What the leader knows about a move.
#[derive(Clone, Debug)]
pub struct MoveFacts {
    /// See [`MoveProgress`].
    pub progress: MoveProgress,
    /// The stored status keeps pods from the volume.
    pub is_closed: bool,
    /// The stored status names an obstacle, and so lets a backup begin.
    pub allows_backup: bool,
    /// The move has waited since its last copy.
    pub has_waited: bool,
    /// It counts only if [`Self::is_ready_to_close`].
    pub hindrance: Option<MoveHindrance>,
}

/// What the leader does next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MoveStep {
    /// Open the volume, and copy while the pods run.
    Copy,
    /// Store this, and look again a little later.
    Wait {
        /// Of the status.
        phase: MovePhase,
        /// Of the status.
        obstacle: Option<String>,
    },
    /// Store the status that closes the volume.
    Close,
    /// Evict the pods, and copy the rest once they have ended.
    StopPods,
    /// Make the volume name the target.
    Commit,
    /// The volume was open after its last copy, so the attempt is void.
    Restart,
}

impl MoveFacts {
    /// Whether only a hindrance can keep the volume open.
    #[must_use]
    pub fn is_ready_to_close(&self) -> bool {
        self.progress == MoveProgress::Whole && !self.is_closed
    }

    /// The pods stop only when nothing can hold the move up afterwards.
    #[must_use]
    pub fn next_step(&self) -> MoveStep {
        let wait = MoveStep::Wait { phase: MovePhase::Copied, obstacle: None };
        match (self.progress, self.is_closed) {
            (MoveProgress::Behind, _) => MoveStep::Copy,
            (MoveProgress::Whole, false) => match &self.hindrance {
                Some(MoveHindrance::Eviction(cause)) => {
                    MoveStep::Wait { phase: MovePhase::Stopping, obstacle: Some(cause.clone()) }
                }
                Some(MoveHindrance::Companion | MoveHindrance::Backup) => wait,
                // A backup that has just begun shows only after a wait.
                None if self.allows_backup => wait,
                None if self.has_waited => MoveStep::Copy,
                None => MoveStep::Close,
            },
            (MoveProgress::Whole, true) => MoveStep::StopPods,
            (MoveProgress::Final, true) | (MoveProgress::Arrived, _) => MoveStep::Commit,
            (MoveProgress::Final, false) => MoveStep::Restart,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The steps of a move that meets these hindrances, one in each look, with the status that they store.
    fn trace(is_closed: bool, hindrances: &[Option<MoveHindrance>]) -> String {
        let mut facts = MoveFacts {
            progress: MoveProgress::Behind,
            is_closed,
            allows_backup: false,
            has_waited: false,
            hindrance: None,
        };
        let mut hindrances = hindrances.iter().cloned();
        let mut steps = Vec::new();
        loop {
            facts.hindrance = if facts.is_ready_to_close() { hindrances.next().flatten() } else { None };
            let step = facts.next_step();
            steps.push(match &step {
                MoveStep::Wait { phase, .. } => format!("Wait({phase:?})"),
                other => format!("{other:?}"),
            });
            match step {
                MoveStep::Copy => {
                    facts = MoveFacts {
                        progress: MoveProgress::Whole,
                        is_closed: false,
                        has_waited: false,
                        ..facts
                    };
                }
                MoveStep::Wait { obstacle, .. } => {
                    facts = MoveFacts { allows_backup: obstacle.is_some(), has_waited: true, ..facts };
                }
                MoveStep::Close => facts.is_closed = true,
                MoveStep::StopPods => facts.progress = MoveProgress::Final,
                MoveStep::Commit | MoveStep::Restart => return steps.join(" "),
            }
        }
    }

    #[test]
    fn the_pods_stop_only_after_a_fresh_copy_with_nothing_in_the_way() {
        let budget = Some(MoveHindrance::Eviction("a budget".to_owned()));
        assert_eq!(trace(false, &[]), "Copy Close StopPods Commit");
        // An earlier leader has closed the volume.
        assert_eq!(trace(true, &[]), "Copy Close StopPods Commit");
        assert_eq!(
            trace(false, &[Some(MoveHindrance::Companion)]),
            "Copy Wait(Copied) Copy Close StopPods Commit"
        );
        // A backup begins just as the budget gives way.
        assert_eq!(
            trace(false, &[budget.clone(), None, Some(MoveHindrance::Backup)]),
            "Copy Wait(Stopping) Wait(Copied) Wait(Copied) Copy Close StopPods Commit"
        );
        // The budget is used up during the last copy before the stop.
        assert_eq!(
            trace(false, &[Some(MoveHindrance::Backup), None, budget]),
            "Copy Wait(Copied) Copy Wait(Stopping) Wait(Copied) Copy Close StopPods Commit"
        );
    }

    #[test]
    fn a_volume_that_was_open_after_its_last_copy_does_not_move() {
        let facts = MoveFacts {
            progress: MoveProgress::Final,
            is_closed: false,
            allows_backup: false,
            has_waited: false,
            hindrance: None,
        };
        assert_eq!(facts.next_step(), MoveStep::Restart);
    }
}
