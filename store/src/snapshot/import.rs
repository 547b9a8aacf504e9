//! Reads a backup file in etcd's bbolt schema into a description and MVCC records.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;

use super::digest::Scan;
use super::record::parse_revision;
use super::{Auth, Description, Digest, Error, Record, Violation, names, values};
use crate::bolt::{BucketHandle, Cursor, Entry, ReadAhead, Reader, Value};

/// A backup, or a database from a data directory, open for reading.
#[derive(Debug)]
pub struct Import {
    reader: Reader,
    buckets: BTreeMap<Bytes, BucketHandle>,
    description: Description,
}

impl Import {
    /// Opens and validates the file: its checksum according to `digest`, the database structure, and everything but the
    /// records. The file is only read.
    ///
    /// Accepts a database of etcd 3.0 or later. Missing data is left unset, and buckets and keys unknown to etcd 3.7
    /// are ignored.
    pub fn open(path: &Path, digest: Digest) -> Result<Self, Error> {
        if let Some(scan) = Scan::start(path, digest)? {
            scan.verify()?;
        }
        let import = Self::of(Reader::open(path)?)?;
        import.reader.check()?;
        Ok(import)
    }

    /// Lets `load` read the file, and verifies its checksum in the same pass. The database's structure is left to
    /// [`Import::check_records`]. What `load` has made must be discarded after an error.
    pub(super) fn load<T>(
        path: &Path,
        digest: Digest,
        load: impl FnOnce(&Self) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let scan = Scan::start(path, digest)?.map(Arc::new);
        let ahead = scan.clone().map(|it| it as Arc<dyn ReadAhead>);
        let reader = Reader::open(path).map_err(Error::from);
        let loaded = reader.and_then(|it| load(&Self::of(it.following(ahead))?));
        // A wrong checksum is the cause of any other error.
        scan.map_or(Ok(()), |it| it.verify())?;
        loaded
    }

    fn of(reader: Reader) -> Result<Self, Error> {
        let buckets = reader.buckets()?;
        let description = describe(&Source {
            reader: &reader,
            buckets: &buckets,
        })?;
        Ok(Self {
            reader,
            buckets,
            description,
        })
    }

    /// The state apart from the records.
    #[must_use]
    pub fn description(&self) -> &Description {
        &self.description
    }

    /// Checks the database's structure, and passes the records to `visit` in the same pass.
    pub(super) fn check_records(
        &self,
        mut visit: impl FnMut(Record) -> Result<(), Error>,
    ) -> Result<(), Error> {
        self.reader.check_reading(Some(&[names::KEY]), |entry| {
            let (key, value) = pair(&self.reader, names::KEY, entry)?;
            visit(self.record(&key, value)?)
        })
    }

    fn record(&self, key: &[u8], value: Bytes) -> Result<Record, Error> {
        Record::from_bucket(key, value).map_err(content(&self.reader, names::KEY, key))
    }

    /// The records in the order of their revisions; ends after the first error.
    pub fn records(&self) -> impl Iterator<Item = Result<Record, Error>> + '_ {
        let source = Source {
            reader: &self.reader,
            buckets: &self.buckets,
        };
        source.pairs(names::KEY).map(move |pair| {
            let (key, value) = pair?;
            self.record(&key, value)
        })
    }
}

/// The database that a description is read from.
struct Source<'a> {
    reader: &'a Reader,
    buckets: &'a BTreeMap<Bytes, BucketHandle>,
}

impl<'a> Source<'a> {
    /// The pairs of a bucket; none if there is no such bucket.
    fn pairs(&self, bucket: &'static [u8]) -> Pairs<'a> {
        Pairs {
            reader: self.reader,
            bucket,
            cursor: self
                .buckets
                .get(bucket)
                .map(|found| self.reader.cursor(found)),
        }
    }

    /// Decodes each pair of a bucket with `read`.
    fn collect<T>(
        &self,
        bucket: &'static [u8],
        read: impl Fn(&[u8], &[u8]) -> Result<T, Violation>,
    ) -> Result<Vec<T>, Error> {
        self.pairs(bucket)
            .map(|pair| {
                let (key, value) = pair?;
                read(&key, &value).map_err(content(self.reader, bucket, &key))
            })
            .collect()
    }
}

/// The plain pairs of one bucket.
struct Pairs<'a> {
    reader: &'a Reader,
    bucket: &'static [u8],
    cursor: Option<Cursor<'a>>,
}

impl Iterator for Pairs<'_> {
    type Item = Result<(Bytes, Bytes), Error>;

    fn next(&mut self) -> Option<Self::Item> {
        let entry = self.cursor.as_mut()?.next()?.map_err(Error::from);
        let found = entry.and_then(|it| pair(self.reader, self.bucket, it));
        if found.is_err() {
            self.cursor = None;
        }
        Some(found)
    }
}

fn pair(reader: &Reader, bucket: &[u8], entry: Entry) -> Result<(Bytes, Bytes), Error> {
    match entry.value {
        Value::Data(value) => Ok((entry.key, value)),
        Value::Bucket(_) => Err(content(reader, bucket, &entry.key)(Violation::Bucket)),
    }
}

fn content<'a>(
    reader: &'a Reader,
    bucket: &'a [u8],
    key: &'a [u8],
) -> impl FnOnce(Violation) -> Error + 'a {
    move |what| Error::Content {
        path: reader.path().to_owned(),
        bucket: String::from_utf8_lossy(bucket).into_owned(),
        key: key.to_vec(),
        what,
    }
}

fn describe(source: &Source<'_>) -> Result<Description, Error> {
    let mut description = Description {
        members: source.collect(names::MEMBERS, |key, value| {
            let mut member: crate::cluster::Member = values::decode_json(value)?;
            member.id = values::decode_id(key)?;
            Ok(member)
        })?,
        removed_members: source.collect(names::MEMBERS_REMOVED, |key, _| values::decode_id(key))?,
        leases: source.collect(names::LEASE, |_, value| values::decode_lease(value))?,
        alarms: source.collect(names::ALARM, |key, _| values::decode_message(key))?,
        auth: Auth {
            users: source.collect(names::AUTH_USERS, |_, value| values::decode_message(value))?,
            roles: source.collect(names::AUTH_ROLES, |_, value| values::decode_message(value))?,
            ..Auth::default()
        },
        ..Description::default()
    };
    for bucket in [names::META, names::CLUSTER, names::AUTH] {
        for pair in source.pairs(bucket) {
            let (key, value) = pair?;
            describe_one(&mut description, &key, &value).map_err(content(
                source.reader,
                bucket,
                &key,
            ))?;
        }
    }
    Ok(description)
}

/// Decodes one of the scalar values, whose keys are distinct across buckets.
fn describe_one(description: &mut Description, key: &[u8], value: &[u8]) -> Result<(), Violation> {
    match key {
        names::CONSISTENT_INDEX => description.consistent_index = values::decode_u64(value)?,
        names::TERM => description.term = values::decode_u64(value)?,
        names::CONF_STATE => description.configuration = Some(values::decode_json(value)?),
        names::STORAGE_VERSION => description.storage_version = Some(values::decode_text(value)?),
        names::SCHEDULED_COMPACTION => {
            description.scheduled_compaction = Some(parse_revision(value)?.0);
        }
        names::FINISHED_COMPACTION => {
            description.finished_compaction = Some(parse_revision(value)?.0);
        }
        names::CLUSTER_VERSION => description.cluster_version = Some(values::decode_text(value)?),
        names::V2 => description.v2 = Some(values::decode_message(value)?),
        names::DOWNGRADE => description.downgrade = Some(values::decode_json(value)?),
        names::AUTH_ENABLED => description.auth.enabled = value == [1],
        names::AUTH_REVISION => description.auth.revision = values::decode_u64(value)?,
        _ => {}
    }
    Ok(())
}
