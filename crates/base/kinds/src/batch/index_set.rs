//! Sets of completion indexes, written as `1,3-5`. Costs depend on the number of ranges, not of indexes.

use std::fmt;
use std::ops::Range;

/// A set of indexes of a Job.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct IndexSet {
    /// In order. No range is empty or touches another.
    ranges: Vec<Range<i64>>,
}

impl IndexSet {
    /// Parses increasing indexes below `completions`.
    ///
    /// # Errors
    /// What is wrong with the text.
    pub fn parse(text: &str, completions: i64) -> Result<Self, String> {
        if text.is_empty() {
            return Ok(Self::default());
        }
        let mut ranges: Vec<Range<i64>> = Vec::new();
        for part in text.split(',') {
            let range = parse_range(part)?;
            if range.end > completions {
                return Err(format!("too large index: \"{}\"", range.end - 1));
            }
            if let Some(previous) = ranges.last() {
                check_order(previous.end - 1, range.start)?;
            }
            ranges.push(range);
        }
        Ok(Self::from_ranges(ranges))
    }

    /// Reads the indexes below `completions`, which may have shrunk. Skips malformed parts.
    #[must_use]
    pub fn from_stored(text: &str, completions: i64) -> Self {
        let ranges = text.split(',').filter_map(|part| parse_range(part).ok());
        Self::from_ranges(ranges.map(|range| range.start..range.end.min(completions)).collect())
    }

    fn from_ranges(mut ranges: Vec<Range<i64>>) -> Self {
        ranges.retain(|range| !range.is_empty());
        ranges.sort_by_key(|range| range.start);
        ranges.dedup_by(|next, kept| {
            let touches = next.start <= kept.end;
            if touches {
                kept.end = kept.end.max(next.end);
            }
            touches
        });
        Self { ranges }
    }

    /// The number of indexes.
    #[must_use]
    pub fn count(&self) -> i64 {
        self.ranges.iter().map(|range| range.end - range.start).sum()
    }

    /// The number of indexes that are in both sets.
    #[must_use]
    pub fn count_shared(&self, other: &Self) -> i64 {
        self.count() + other.count() - self.union(other).count()
    }

    /// Whether the index is in the set.
    #[must_use]
    pub fn contains(&self, index: i64) -> bool {
        let position = self.ranges.partition_point(|range| range.end <= index);
        self.ranges.get(position).is_some_and(|range| range.contains(&index))
    }

    /// The indexes that are in either set.
    #[must_use]
    pub fn union(&self, other: &Self) -> Self {
        Self::from_ranges([self.ranges.as_slice(), &other.ranges].concat())
    }

    /// The indexes below `completions` that are not in the set, in order.
    pub fn missing(&self, completions: i64) -> impl Iterator<Item = i64> {
        let starts = std::iter::once(0).chain(self.ranges.iter().map(|range| range.end));
        let ends = self.ranges.iter().map(|range| range.start).chain([completions]);
        starts.zip(ends).flat_map(move |(start, end)| start..end.min(completions))
    }
}

impl FromIterator<i64> for IndexSet {
    fn from_iter<I: IntoIterator<Item = i64>>(indexes: I) -> Self {
        Self::from_ranges(indexes.into_iter().map(|index| index..index.saturating_add(1)).collect())
    }
}

impl fmt::Display for IndexSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = self.ranges.iter().map(|&Range { start, end }| match end - start {
            1 => start.to_string(),
            2 => format!("{start},{}", end - 1),
            _ => format!("{start}-{}", end - 1),
        });
        f.write_str(&parts.collect::<Vec<_>>().join(","))
    }
}

fn parse_range(text: &str) -> Result<Range<i64>, String> {
    let parse = |text: &str| {
        let index = text.parse::<u32>().map(i64::from);
        index.map_err(|_| format!("cannot convert string to integer for index: {text:?}"))
    };
    let Some((first, last)) = text.split_once('-') else { return parse(text).map(|index| index..index + 1) };
    let first = parse(first)?;
    let last = parse(last)?;
    check_order(first, last)?;
    Ok(first..last + 1)
}

fn check_order(previous: i64, current: i64) -> Result<(), String> {
    if previous >= current {
        return Err(format!("non-increasing order, previous: {previous}, current: {current}"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use proptest::collection::btree_set;
    use proptest::proptest;

    use super::*;

    proptest! {
        #[test]
        fn agrees_with_a_plain_set(a in btree_set(0..30_i64, 0..20), b in btree_set(0..30_i64, 0..20)) {
            let [set, other]: [IndexSet; 2] = [&a, &b].map(|plain| plain.iter().copied().collect());
            assert_eq!(IndexSet::parse(&set.to_string(), 30).as_ref(), Ok(&set));
            assert!((0..31).all(|index| set.contains(index) == a.contains(&index)));
            assert!(set.missing(25).eq((0..25).filter(|index| !a.contains(index))));
            assert_eq!(usize::try_from(set.count_shared(&other)), Ok(a.intersection(&b).count()));
        }
    }

    #[test]
    fn stored_text_is_repaired() {
        assert_eq!(IndexSet::from_stored("5-99,x,0-1,3,4-2", 9).to_string(), "0,1,3,5-8");
    }
}
