//! Decides which images to remove from a full disk. The thresholds are the kubelet's defaults.

use std::collections::BTreeMap;

use crate::ImageInfo;
use crate::image::Digest;

const HIGH_THRESHOLD_PERCENT: u64 = 85;
const LOW_THRESHOLD_PERCENT: u64 = 80;

pub(super) struct ImageUsage {
    pub(super) info: ImageInfo,
    pub(super) layers: Vec<Digest>,
    pub(super) is_removable: bool,
}

/// The distance to the low threshold, if the usage is over the high one.
pub(super) fn bytes_to_free(capacity_bytes: u64, available_bytes: u64) -> Option<u64> {
    let used_bytes = capacity_bytes.saturating_sub(available_bytes);
    let one_percent = capacity_bytes / 100;
    (used_bytes > one_percent * HIGH_THRESHOLD_PERCENT)
        .then(|| used_bytes - one_percent * LOW_THRESHOLD_PERCENT)
}

/// The digests of the images to remove, the longest unused first. A layer frees its space with the
/// last image that contains it.
pub(super) fn plan_removals<'a>(
    images: &'a [ImageUsage],
    layer_bytes: &BTreeMap<Digest, u64>,
    target_bytes: u64,
) -> Vec<&'a str> {
    let mut reference_counts: BTreeMap<&Digest, usize> = BTreeMap::new();
    for layer in images.iter().flat_map(|image| &image.layers) {
        *reference_counts.entry(layer).or_default() += 1;
    }
    let mut candidates: Vec<&ImageUsage> = images.iter().filter(|image| image.is_removable).collect();
    candidates.sort_by_key(|image| image.info.last_used);
    let mut removals = Vec::new();
    let mut freed_bytes = 0;
    for image in candidates {
        if freed_bytes >= target_bytes {
            break;
        }
        removals.push(image.info.digest.as_str());
        for layer in &image.layers {
            let count = reference_counts.get_mut(layer).expect("every layer was counted");
            *count -= 1;
            if *count == 0 {
                freed_bytes += layer_bytes.get(layer).copied().unwrap_or(0);
            }
        }
    }
    removals
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn collection_starts_over_85_percent_and_ends_at_80() {
        let targets = [1000, 150, 149, 0].map(|available| bytes_to_free(1000, available));
        assert_eq!(targets, [None, None, Some(51), Some(200)]);
        assert_eq!(bytes_to_free(0, 0), None);
    }

    #[test]
    fn oldest_images_go_first_and_shared_layers_count_once() {
        // Each letter is a layer of 10 bytes.
        let layer = |letter: u8| Digest::from_bytes(&[letter]);
        let image = |layers: &str, second, is_removable| ImageUsage {
            info: ImageInfo {
                digest: layers.into(),
                last_used: jiff::Timestamp::from_second(second).ok(),
                ..ImageInfo::default()
            },
            layers: layers.bytes().map(layer).collect(),
            is_removable,
        };
        let images =
            [image("e", 3, true), image("bd", 2, true), image("abcc", 1, true), image("a", 0, false)];
        let sizes = (b'a'..=b'e').map(|letter| (layer(letter), 10)).collect();
        let plans = [0, 10, 11, 30, 1000].map(|target| plan_removals(&images, &sizes, target).join(" "));
        assert_eq!(plans, ["", "abcc", "abcc bd", "abcc bd", "abcc bd e"]);
    }
}
