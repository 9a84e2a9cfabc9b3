//! The one source of chance in a simulation.

use std::cell::RefCell;
use std::ops::Range;
use std::time::Duration;

use rand::distr::uniform::SampleUniform;
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};

thread_local! {
    static GENERATOR: RefCell<SmallRng> = RefCell::new(SmallRng::seed_from_u64(0));
}

pub(super) fn seed(seed: u64) {
    GENERATOR.set(SmallRng::seed_from_u64(seed));
}

pub(super) fn within<T: SampleUniform + PartialOrd>(range: Range<T>) -> T {
    GENERATOR.with_borrow_mut(|generator| generator.random_range(range))
}

pub(super) fn one_in(cases: u32) -> bool {
    within(0..cases) == 0
}

pub(super) fn choose<T: Clone>(items: &[T]) -> T {
    items[within(0..items.len())].clone()
}

/// Lets simulated time pass.
pub(super) async fn pause(milliseconds: Range<u64>) {
    tokio::time::sleep(Duration::from_millis(within(milliseconds))).await;
}
