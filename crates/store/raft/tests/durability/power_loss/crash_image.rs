//! Builds the content of a disk after a power loss.

use std::fs;
use std::path::{Path, PathBuf};

const PAGE_BYTES: usize = 4096;

/// A seeded generator (splitmix64), so that runs are reproducible.
pub(crate) struct SeededRandom(u64);

impl SeededRandom {
    pub(crate) fn new(seed: u64) -> Self {
        Self(seed)
    }

    pub(crate) fn below(&mut self, bound: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (mixed ^ (mixed >> 31)) % bound
    }
}

/// Resets `live` and `durable` to the surviving data: the synced bytes, and with `reordering` about
/// half of the unsynced pages.
pub(crate) fn lose_power(dir: &Path, mut reordering: Option<&mut SeededRandom>) {
    let live = dir.join("live");
    let durable = dir.join("durable");
    if let Some(random) = &mut reordering {
        for path in files(&live) {
            let name = path.strip_prefix(&live).expect("path is inside the folder");
            keep_random_pages(&path, &durable.join(name), random);
        }
    }
    fs::remove_dir_all(&live).expect("removed");
    fs::create_dir_all(&durable).expect("created");
    for path in files(&durable) {
        let to = live.join(path.strip_prefix(&durable).expect("path is inside the folder"));
        fs::create_dir_all(to.parent().expect("path has a parent")).expect("created");
        fs::copy(&path, to).expect("copied");
    }
}

/// Lets some pages of a file that were not synced survive.
fn keep_random_pages(live: &Path, durable: &Path, random: &mut SeededRandom) {
    let written = fs::read(live).expect("read");
    let mut kept = match fs::read(durable) {
        Ok(kept) => kept,
        // A file that was never synced may disappear.
        Err(_) if random.below(2) == 0 => return,
        Err(_) => Vec::new(),
    };
    for (number, page) in written.chunks(PAGE_BYTES).enumerate() {
        let from = number * PAGE_BYTES;
        let same = kept.get(from..from + page.len()) == Some(page);
        if !same && random.below(2) == 0 {
            kept.resize(kept.len().max(from + page.len()), 0);
            kept[from..from + page.len()].copy_from_slice(page);
        }
    }
    fs::create_dir_all(durable.parent().expect("path has a parent")).expect("created");
    fs::write(durable, kept).expect("written");
}

fn files(dir: &Path) -> Vec<PathBuf> {
    let Ok(entries) = fs::read_dir(dir) else { return Vec::new() };
    let mut found = Vec::new();
    for entry in entries {
        let path = entry.expect("read").path();
        if path.is_dir() { found.extend(files(&path)) } else { found.push(path) }
    }
    found
}
