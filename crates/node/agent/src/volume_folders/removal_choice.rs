//! Chooses the kept folders that go before their time. Their data is lost for good, so none goes in vain. Pure.

use xebec_runtime::DiskUsage;

/// The indexes of the folders whose removal frees what is `lacking`. `kept` has their sizes, the oldest first.
///
/// None goes if all of them together would not suffice. Older ones go before newer ones, but not if the newer ones that
/// must go anyway suffice.
pub(super) fn choose_removals(lacking: DiskUsage, kept: &[DiskUsage]) -> Vec<usize> {
    let mut freed: DiskUsage = kept.iter().copied().sum();
    if !freed.covers(lacking) {
        return Vec::new();
    }
    let mut chosen = Vec::new();
    for (index, size) in kept.iter().enumerate().rev() {
        let without = freed.saturating_sub(*size);
        if without.covers(lacking) {
            freed = without;
        } else {
            chosen.push(index);
        }
    }
    chosen.reverse();
    chosen
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_folders_go_and_only_if_that_ends_the_shortage() {
        let cases: [(u64, &[u64], &[usize]); 7] = [
            (0, &[5, 5], &[]),
            (5, &[], &[]),
            (11, &[5, 5], &[]),
            (10, &[5, 5], &[0, 1]),
            (5, &[5, 100], &[0]),
            (8, &[5, 0, 5, 100], &[0, 2]),
            (50, &[1, 2, 100, 100], &[2]),
        ];
        for (lacking, kept, expected) in cases {
            let kept = Vec::from_iter(kept.iter().copied().map(DiskUsage::from_bytes));
            assert_eq!(
                choose_removals(DiskUsage::from_bytes(lacking), &kept),
                expected,
                "{lacking} of {kept:?}"
            );
        }
    }

    #[test]
    fn a_shortage_of_inodes_takes_the_folder_that_has_them() {
        let kept = [DiskUsage { bytes: 1 << 30, inodes: 1 }, DiskUsage { bytes: 4096, inodes: 5000 }];
        assert_eq!(choose_removals(DiskUsage { bytes: 0, inodes: 1000 }, &kept), [1]);
        assert_eq!(choose_removals(DiskUsage { bytes: 1 << 20, inodes: 1000 }, &kept), [0, 1]);
    }
}
