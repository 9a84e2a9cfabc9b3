//! One host's part in the election for one address. Pure.
//!
//! ```text
//!   Standby ── no claim for SILENCE ──► Probing ── PROBES without an answer ──► Holding
//!      ▲                                 │   ▲                                   │  │
//!      ├── a claim, or a stronger probe ─┘   └── has not claimed for LEASE ──────┘  │
//!      └── a stronger claim ────────────────────────────────────────────────────────┘
//! ```
//!
//! A holder answers only within `LEASE` of its last claim, and others probe for as long. So two hosts that hear each other
//! never answer both. After a split network has healed, the weaker one yields at the next claim.

use std::time::Duration;

/// How often [`ElectionState::tick`] is due.
pub(crate) const TICK: Duration = Duration::from_millis(100);
const CLAIM_INTERVAL: Duration = Duration::from_millis(350);
const LEASE: Duration = Duration::from_millis(1000);
const SILENCE: Duration = Duration::from_millis(600);
/// Probing outlasts the lease of a holder that is frozen and does not answer.
const PROBES: u8 = 10;
/// After a longer pause between two probes, another host may have won.
const MAX_PROBE_GAP: Duration = Duration::from_millis(500);

/// What a host says to all others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Broadcast {
    /// "Does anybody have this address?"
    Probe,
    /// "I have it."
    Claim,
}

/// Times count from any fixed moment.
#[derive(Clone, Copy, Debug)]
pub(crate) enum ElectionState {
    Standby { heard_at: Duration },
    Probing { sent: u8, last_at: Duration },
    Holding { claimed_at: Duration },
}

impl ElectionState {
    pub(crate) fn new(now: Duration) -> Self {
        Self::Probing { sent: 0, last_at: now }
    }

    pub(crate) fn holds(self, now: Duration) -> bool {
        matches!(self, Self::Holding { claimed_at } if now < claimed_at + LEASE)
    }

    pub(crate) fn tick(&mut self, now: Duration) -> Option<Broadcast> {
        *self = match *self {
            Self::Standby { heard_at } if now < heard_at + SILENCE => return None,
            Self::Holding { claimed_at } if now < claimed_at + CLAIM_INTERVAL => return None,
            Self::Holding { .. } if self.holds(now) => Self::Holding { claimed_at: now },

            Self::Probing { sent, last_at } if now < last_at + MAX_PROBE_GAP => match sent {
                PROBES => Self::Holding { claimed_at: now },
                _ => Self::Probing { sent: sent + 1, last_at: now },
            },
            _ => Self::Probing { sent: 1, last_at: now },
        };
        Some(if self.holds(now) { Broadcast::Claim } else { Broadcast::Probe })
    }

    /// Returns the answer to another host.
    pub(crate) fn hear(&mut self, message: Broadcast, is_stronger: bool, now: Duration) -> Option<Broadcast> {
        let yields = match message {
            Broadcast::Probe if self.holds(now) => return Some(Broadcast::Claim),
            Broadcast::Probe => is_stronger && matches!(self, Self::Probing { .. }),
            Broadcast::Claim => is_stronger || !self.holds(now),
        };
        if yields {
            *self = Self::Standby { heard_at: now };
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(1), ..Default::default() })]

        #[test]
        fn hosts_that_freeze_at_any_time_have_one_holder(phases in prop::collection::vec((0..8_u8, 1..25_u32), 40)) {
            check_phases(&phases);
        }
    }

    /// Each phase has a bit for each host that runs, and a number of ticks. A frozen host hears nothing.
    fn check_phases(phases: &[(u8, u32)]) {
        let mut hosts = [ElectionState::new(Duration::ZERO); 3];
        let mut now = Duration::ZERO;
        for &(bits, ticks) in phases {
            let running = || (0..3).filter(move |host| bits >> host & 1 == 1);
            for tick in 0..ticks {
                now += TICK;
                let mut sent: Vec<_> =
                    running().filter_map(|host| Some((host, hosts[host].tick(now)?))).collect();
                while let Some((sender, message)) = sent.pop() {
                    for host in running().filter(|host| *host != sender) {
                        sent.extend(
                            hosts[host].hear(message, sender > host, now).map(|answer| (host, answer)),
                        );
                    }
                }
                let holders = running().filter(|host| hosts[*host].holds(now)).count();
                assert!(holders == 1 || holders == 0 && (bits == 0 || tick < 19), "{now:?} {hosts:?}");
            }
        }
    }
}
