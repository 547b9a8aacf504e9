//! Sets of completion indexes of an Indexed Job, in the format of `status.completedIndexes`: `0-3,5,7,8`.

#[cfg(test)]
mod tests;

use std::fmt;

/// A set of completion indexes, as sorted ranges that are not adjacent.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Indexes(Vec<(i32, i32)>);

impl Indexes {
    /// Parses the indexes below `completions`, and skips malformed ranges.
    #[must_use]
    pub(crate) fn parse(text: &str, completions: i32) -> Self {
        let mut all = Self::default();
        for part in text.split(',') {
            let (first, last) = part.split_once('-').unwrap_or((part, part));
            if let (Ok(first), Ok(last)) = (first.parse::<i32>(), last.parse::<i32>())
                && first < completions
            {
                all.insert_range(first, last.min(completions - 1));
            }
        }
        all
    }

    /// Adds an index to the set.
    pub(crate) fn insert(&mut self, index: i32) {
        self.insert_range(index, index);
    }

    fn insert_range(&mut self, mut first: i32, mut last: i32) {
        let from = self
            .0
            .partition_point(|range| range.1 < first.saturating_sub(1));
        let to = self
            .0
            .partition_point(|range| range.0 <= last.saturating_add(1));
        if let Some(touched) = self.0.get(from..to).filter(|touched| !touched.is_empty()) {
            first = first.min(touched[0].0);
            last = last.max(touched[touched.len() - 1].1);
        }
        self.0.splice(from..to.max(from), [(first, last)]);
    }

    /// Adds all of another set.
    pub(crate) fn extend(&mut self, other: &Self) {
        for (first, last) in &other.0 {
            self.insert_range(*first, *last);
        }
    }

    /// Whether the set contains an index.
    #[must_use]
    pub(crate) fn contains(&self, index: i32) -> bool {
        let at = self.0.partition_point(|range| range.1 < index);
        self.0.get(at).is_some_and(|range| range.0 <= index)
    }

    /// The number of indexes.
    #[must_use]
    pub(crate) fn count(&self) -> i32 {
        self.0.iter().map(|(first, last)| last - first + 1).sum()
    }

    /// The size of the intersection with another set.
    #[must_use]
    pub(crate) fn common(&self, other: &Self) -> i32 {
        let common = |(first, last): &(i32, i32)| {
            let overlap =
                |range: &(i32, i32)| (range.1.min(*last) - range.0.max(*first) + 1).max(0);
            other.0.iter().map(overlap).sum::<i32>()
        };
        self.0.iter().map(common).sum()
    }

    /// The indexes below `end` that the set lacks, in order.
    pub(crate) fn missing(&self, end: i32) -> impl Iterator<Item = i32> {
        let mut next = 0;
        let mut gaps: Vec<(i32, i32)> = Vec::new();
        for (first, last) in &self.0 {
            gaps.push((next, *first));
            next = last + 1;
        }
        gaps.push((next, end));
        gaps.into_iter()
            .flat_map(move |(from, to)| from..to.min(end))
    }
}

impl fmt::Display for Indexes {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (at, (first, last)) in self.0.iter().enumerate() {
            let comma = if at == 0 { "" } else { "," };
            write!(out, "{comma}{first}")?;
            match last - first {
                0 => {}
                1 => write!(out, ",{last}")?,
                _ => write!(out, "-{last}")?,
            }
        }
        Ok(())
    }
}
