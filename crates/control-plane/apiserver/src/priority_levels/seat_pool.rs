//! Hands out seats to the requests of all priority levels.
//!
//! - A level always gets its nominal seats at once, even while they are lent.
//! - Beyond them it borrows seats that other levels neither use nor keep.
//! - Each flow has a queue of its own, and the flows of a level take turns. Kubernetes hashes flows
//!   into shared queues; here two flows never collide.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::oneshot;

use super::priority_level::PriorityLevel;

/// The seats of a master.
pub(super) struct SeatPool {
    levels: Vec<PriorityLevel>,
    all_seats: usize,
    usage: Mutex<PoolUsage>,
}

struct PoolUsage {
    levels: Vec<LevelUsage>,
    /// The seats that levels use or keep. The others can be borrowed.
    claimed_seats: usize,
    next_ticket: u64,
}

#[derive(Default)]
struct LevelUsage {
    running: usize,
    waiting: usize,
    /// The waiting requests by flow and ticket. No queue is empty.
    queues: BTreeMap<u64, BTreeMap<u64, oneshot::Sender<()>>>,
    /// The first flow from this one on has the next turn.
    next_flow: u64,
}

/// A seat, or a place in a queue. Dropping it frees either.
pub(crate) struct Seat {
    pool: Arc<SeatPool>,
    level: usize,
    flow: u64,
    ticket: u64,
}

impl SeatPool {
    pub(super) fn new(levels: Vec<PriorityLevel>) -> Arc<Self> {
        let usage = Mutex::new(PoolUsage {
            levels: levels.iter().map(|_| LevelUsage::default()).collect(),
            claimed_seats: levels.iter().map(|level| level.kept_seats).sum(),
            next_ticket: 0,
        });
        Arc::new(Self { all_seats: levels.iter().map(|level| level.nominal_seats).sum(), levels, usage })
    }

    pub(super) fn levels(&self) -> &[PriorityLevel] {
        &self.levels
    }

    /// The nominal seats, the running and the waiting requests of each level.
    pub(super) fn loads(&self) -> Vec<(String, [usize; 3])> {
        let usage = self.lock();
        let levels = self.levels.iter().zip(&usage.levels);
        levels
            .map(|(level, used)| (level.name.clone(), [level.nominal_seats, used.running, used.waiting]))
            .collect()
    }

    /// Takes a seat. Returns `None` if the queue is full or the wait is too long.
    pub(super) async fn acquire(self: &Arc<Self>, level: usize, flow: u64, wait: Duration) -> Option<Seat> {
        let (seat, turn) = self.enter(level, flow)?;
        if let Some(turn) = turn {
            tokio::time::timeout(wait, turn).await.ok()?.ok()?;
        }
        Some(seat)
    }

    /// Takes a seat, or a place in the queue with the signal for its turn.
    fn enter(self: &Arc<Self>, level: usize, flow: u64) -> Option<(Seat, Option<oneshot::Receiver<()>>)> {
        let usage = &mut *self.lock();
        let ticket = usage.next_ticket;
        usage.next_ticket += 1;
        let turn = if self.try_occupy(usage, level) {
            None
        } else {
            Some(usage.levels[level].enqueue(&self.levels[level], flow, ticket)?)
        };
        Some((Seat { pool: self.clone(), level, flow, ticket }, turn))
    }

    fn try_occupy(&self, usage: &mut PoolUsage, level: usize) -> bool {
        let limits = &self.levels[level];
        let running = &mut usage.levels[level].running;
        let can_borrow = *running < limits.max_seats && usage.claimed_seats < self.all_seats;
        if *running >= limits.nominal_seats && !can_borrow {
            return false;
        }
        usage.claimed_seats += usize::from(*running >= limits.kept_seats);
        *running += 1;
        true
    }

    fn release(&self, usage: &mut PoolUsage, level: usize) {
        usage.levels[level].running -= 1;
        usage.claimed_seats -= usize::from(usage.levels[level].running >= self.levels[level].kept_seats);
        // The level itself comes last, so that borrowed seats circulate among the busy levels.
        for next in (level + 1..self.levels.len()).chain(0..=level) {
            while usage.levels[next].waiting > 0 && self.try_occupy(usage, next) {
                let turn = usage.levels[next].dequeue_next().expect("a request waits");
                // A request that has just given up frees the seat when it drops its `Seat`.
                let _ = turn.send(());
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, PoolUsage> {
        self.usage.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl LevelUsage {
    fn enqueue(&mut self, limits: &PriorityLevel, flow: u64, ticket: u64) -> Option<oneshot::Receiver<()>> {
        let in_flow = self.queues.get(&flow).map_or(0, BTreeMap::len);
        if self.waiting >= limits.max_waiting || in_flow >= limits.max_waiting_per_flow {
            return None;
        }
        let (sender, turn) = oneshot::channel();
        self.queues.entry(flow).or_default().insert(ticket, sender);
        self.waiting += 1;
        Some(turn)
    }

    fn dequeue_next(&mut self) -> Option<oneshot::Sender<()>> {
        let (&flow, queue) = self.queues.range(self.next_flow..).next().or(self.queues.first_key_value())?;
        let ticket = *queue.keys().next()?;
        self.next_flow = flow.wrapping_add(1);
        self.dequeue(flow, ticket)
    }

    fn dequeue(&mut self, flow: u64, ticket: u64) -> Option<oneshot::Sender<()>> {
        let queue = self.queues.get_mut(&flow)?;
        let turn = queue.remove(&ticket)?;
        if queue.is_empty() {
            self.queues.remove(&flow);
        }
        self.waiting -= 1;
        Some(turn)
    }
}

impl Drop for Seat {
    fn drop(&mut self) {
        let usage = &mut *self.pool.lock();
        if usage.levels[self.level].dequeue(self.flow, self.ticket).is_none() {
            self.pool.release(usage, self.level);
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn level(nominal_seats: usize, kept_seats: usize, max_seats: usize, max_waiting: usize) -> PriorityLevel {
        let queuing = PriorityLevel { max_waiting, max_waiting_per_flow: 3, ..PriorityLevel::default() };
        PriorityLevel { nominal_seats, kept_seats, max_seats, ..queuing }
    }

    #[test]
    fn flows_take_turns() {
        let pool = SeatPool::new(vec![level(1, 1, 1, 10)]);
        let mut running = pool.enter(0, 1).expect("a free seat").0;
        let mut waiting: Vec<_> =
            [1, 1, 1, 1, 1, 2, 2].into_iter().filter_map(|flow| pool.enter(0, flow)).collect();
        let mut order = Vec::new();
        while !waiting.is_empty() {
            drop(running);
            let next =
                waiting.iter_mut().position(|(_, turn)| turn.as_mut().expect("queued").try_recv().is_ok());
            running = waiting.remove(next.expect("one has its turn")).0;
            order.push(running.flow);
        }
        assert_eq!(order, [1, 2, 1, 2, 1], "a flow queues three requests at most");
    }

    #[test]
    fn lent_seats_stay_available_to_their_level() {
        let pool = SeatPool::new(vec![level(2, 2, usize::MAX, 0), level(4, 1, 4, 0)]);
        let take_all = |level| std::iter::from_fn(|| pool.enter(level, 0)).collect::<Vec<_>>();
        let borrower = take_all(0);
        let lender = take_all(1);
        assert_eq!((borrower.len(), lender.len()), (5, 4));
        drop(borrower);
        assert_eq!(take_all(0).len(), 2, "a busy level lends nothing");
    }

    proptest! {
        #[test]
        fn no_seat_is_lost_or_idle(steps in prop::collection::vec((0..3_usize, 0..3_u64, 0..20_usize), 0..100)) {
            let pool = SeatPool::new(vec![level(2, 1, 3, 4), level(3, 1, 9, 4)]);
            let mut requests = Vec::new();
            for (level, flow, index) in steps {
                if level < 2 {
                    requests.extend(pool.enter(level, flow));
                } else if !requests.is_empty() {
                    requests.remove(index % requests.len());
                }
                for (usage, limits) in pool.lock().levels.iter().zip(pool.levels()) {
                    prop_assert!(usage.running <= limits.max_seats);
                    prop_assert!(usage.waiting == 0 || usage.running >= limits.nominal_seats);
                }
            }
            drop(requests);
            let usage = pool.lock();
            prop_assert_eq!(usage.claimed_seats, 2);
            prop_assert!(usage.levels.iter().all(|level| level.running == 0 && level.queues.is_empty()));
        }
    }
}
