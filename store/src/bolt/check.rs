//! Consistency check of a whole bbolt file, equivalent to `bbolt check`.

use super::cursor::{Entry, Pages, Value, Walk};
use super::format::{FIRST_DATA_PAGE, HEADER_BYTES, Kind, NO_FREE_LIST, u64_at};
use super::{BucketHandle, Error, Reader};

/// The maximum bucket nesting; etcd nests one level.
const NESTING_MAX: usize = 64;
/// A free list page with this count keeps the true count in its first entry.
const COUNT_ELSEWHERE: u16 = u16::MAX;

impl Reader {
    /// Reads every page that the root reaches, and checks that each is used once, that keys are in
    /// order, and that the free list holds exactly the pages that nothing reaches.
    ///
    /// Returns the first inconsistency found.
    pub fn check(&self) -> Result<(), Error> {
        self.check_reading(None, |_| Ok(()))
    }

    /// As [`Reader::check`], and passes the entries of the bucket with this path to `visit` on the way.
    pub(crate) fn check_reading<E: From<Error>>(
        &self,
        path: Option<&[&[u8]]>,
        mut visit: impl FnMut(Entry) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut visited = Pages::default();
        self.check_bucket(&self.root(), &mut visited, 0, path, &mut visit)?;
        if self.meta().free_list != NO_FREE_LIST {
            self.check_free_list(&mut visited)?;
        }
        Ok(())
    }

    fn check_bucket<E: From<Error>>(
        &self,
        bucket: &BucketHandle,
        visited: &mut Pages,
        nesting: usize,
        path: Option<&[&[u8]]>,
        visit: &mut impl FnMut(Entry) -> Result<(), E>,
    ) -> Result<(), E> {
        if nesting > NESTING_MAX {
            let what = format!("buckets nested more than {NESTING_MAX} deep");
            return Err(self.damaged(bucket.page, what).into());
        }
        let mut walk = Walk::new(bucket);
        while let Some(entry) = walk.next(self, visited) {
            let entry = entry?;
            if let Value::Bucket(child) = &entry.value {
                let below = match path {
                    Some([name, rest @ ..]) if **name == *entry.key => Some(rest),
                    _ => None,
                };
                self.check_bucket(child, visited, nesting + 1, below, visit)?;
            }
            if path.is_some_and(<[_]>::is_empty) {
                visit(entry)?;
            }
        }
        Ok(())
    }

    fn check_free_list(&self, visited: &mut Pages) -> Result<(), Error> {
        let list = self.meta().free_list;
        let page = self.page(list)?;
        if page.header.kind != Kind::FreeList {
            let what = format!("a {:?} page as free list", page.header.kind);
            return Err(self.damaged(list, what));
        }
        for part in 0..=u64::from(page.header.overflow) {
            if !visited.insert(list + part) {
                return Err(self.damaged(list + part, "multiple references"));
            }
        }
        let entries = page.bytes().slice(HEADER_BYTES..);
        let capacity = entries.len() as u64 / 8;
        let (skip, count) = match page.header.count {
            COUNT_ELSEWHERE => (1, u64_at(&entries, 0)),
            count => (0, u64::from(count)),
        };
        if count > capacity - skip {
            return Err(self.damaged(list, format!("{count} free pages do not fit")));
        }
        let mut free = Pages::default();
        for position in skip..skip + count {
            let id = u64_at(&entries, position as usize * 8);
            if !(FIRST_DATA_PAGE..self.meta().end).contains(&id) {
                return Err(self.damaged(id, "free, but out of range"));
            }
            if visited.contains(id) {
                return Err(self.damaged(id, "reachable freed"));
            }
            if !free.insert(id) {
                return Err(self.damaged(id, "already freed"));
            }
        }
        let lost = |id: &u64| !visited.contains(*id) && !free.contains(*id);
        match (FIRST_DATA_PAGE..self.meta().end).find(lost) {
            Some(id) => Err(self.damaged(id, "unreachable unfreed")),
            None => Ok(()),
        }
    }
}
