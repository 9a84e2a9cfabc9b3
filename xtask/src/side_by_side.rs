//! Runs jobs on several threads. They begin in the order in which they are listed.

use std::num::NonZeroUsize;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

/// Calls `run` for each job, for at most `at_once` at a time. Returns the results in the order of the jobs.
pub(crate) fn run_side_by_side<J: Sync, R: Send + Sync>(
    jobs: &[J],
    at_once: NonZeroUsize,
    run: impl Fn(&J) -> R + Sync,
) -> Vec<R> {
    let next_index = AtomicUsize::new(0);
    let results: Vec<OnceLock<R>> = jobs.iter().map(|_| OnceLock::new()).collect();
    let work = || {
        loop {
            let index = next_index.fetch_add(1, Ordering::Relaxed);
            let Some(job) = jobs.get(index) else { break };
            results[index].get_or_init(|| run(job));
        }
    };
    thread::scope(|scope| {
        for _ in 0..at_once.get().min(jobs.len()) {
            scope.spawn(work);
        }
    });
    results.into_iter().map(|result| result.into_inner().expect("every job has run")).collect()
}

/// How many test suites run at once by default. Their unoptimized clusters are busy for more than half of the time.
pub(crate) fn default_suite_count() -> NonZeroUsize {
    scale_with_cores(|cores| cores + cores.div_ceil(2))
}

/// How many clusters of the release binary run at once by default. They mostly wait.
pub(crate) fn default_cluster_count() -> NonZeroUsize {
    scale_with_cores(|cores| 2 * cores)
}

fn scale_with_cores(count: fn(usize) -> usize) -> NonZeroUsize {
    // More could run into limits that the kernel has for all of them together, such as 128 instances of inotify.
    const MAX_CLUSTERS: usize = 8;
    let cores = thread::available_parallelism().map_or(1, NonZeroUsize::get);
    NonZeroUsize::new(count(cores).min(MAX_CLUSTERS)).expect("there is a core")
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;

    use super::*;

    #[test]
    fn jobs_overlap_and_results_keep_their_order() {
        let pair = Barrier::new(2);
        let results = run_side_by_side(&[1, 2, 3, 4], NonZeroUsize::new(2).expect("not zero"), |job| {
            pair.wait();
            job * 10
        });
        assert_eq!(results, [10, 20, 30, 40]);
    }
}
