//! One MVCC record (a put or tombstone) as stored in etcd's `key` bucket.

use bytes::Bytes;
use prost::Message;
use prost::encoding::{WireType, encode_key, encode_varint, encoded_len_varint, key_len};
use proto::mvccpb::KeyValue;

use super::Violation;
use crate::mvcc::Header;

/// Bytes of a revision in a key: main, '_', sub.
const REVISION_BYTES: usize = 17;
const SEPARATOR: u8 = b'_';
const TOMBSTONE: u8 = b't';

/// A change of a key at a revision.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record {
    /// The revision of the transaction that made the change; not negative.
    pub main: i64,
    /// The position of the change within the transaction; not negative.
    pub sub: i64,
    /// Whether the change deleted the key.
    pub tombstone: bool,
    /// The marshalled [`KeyValue`]; of a deletion it holds only the key.
    pub key_value: Bytes,
}

impl Record {
    /// The record of a change.
    #[must_use]
    pub fn new(main: i64, sub: i64, tombstone: bool, key_value: &KeyValue) -> Self {
        Self {
            main,
            sub,
            tombstone,
            key_value: key_value.encode_to_vec().into(),
        }
    }

    /// The key with its value and revisions. Key and value share the record's memory.
    pub fn decode(&self) -> Result<KeyValue, prost::DecodeError> {
        KeyValue::decode(self.key_value.clone())
    }

    /// The record's key in the bucket.
    pub(super) fn bucket_key(&self) -> Vec<u8> {
        let mut key = revision_bytes(self.main, self.sub).to_vec();
        if self.tombstone {
            key.push(TOMBSTONE);
        }
        key
    }

    /// Parses a record from its bucket key and value.
    pub(super) fn from_bucket(key: &[u8], value: Bytes) -> Result<Self, Violation> {
        let (main, sub) = parse_revision(key)?;
        Ok(Self {
            main,
            sub,
            tombstone: key.get(REVISION_BYTES) == Some(&TOMBSTONE),
            key_value: value,
        })
    }
}

/// A record of the store, which is measured without its value and encoded without an allocation.
pub(super) struct Stored<'a> {
    header: &'a Header,
    marked_revision: [u8; REVISION_BYTES + 1],
}

impl<'a> Stored<'a> {
    /// The two fields of [`KeyValue`] that hold bytes.
    const KEY: u32 = 1;
    const VALUE: u32 = 5;

    pub(super) fn new(header: &'a Header) -> Self {
        let mut marked_revision = [TOMBSTONE; REVISION_BYTES + 1];
        let revision = revision_bytes(header.rev.main, header.rev.sub);
        marked_revision[..REVISION_BYTES].copy_from_slice(&revision);
        Self {
            header,
            marked_revision,
        }
    }

    pub(super) fn bucket_key(&self) -> &[u8] {
        &self.marked_revision[..REVISION_BYTES + usize::from(self.header.tombstone)]
    }

    pub(super) fn encoded_len(&self) -> usize {
        let fields = self
            .fields()
            .map(|(tag, number)| key_len(tag) + encoded_len_varint(number));
        fields.sum::<usize>() + self.header.key.len() + self.header.value_len
    }

    /// Appends the marshalled [`KeyValue`].
    pub(super) fn encode(&self, value: &[u8], out: &mut Vec<u8>) {
        for (tag, number) in self.fields() {
            let (wire_type, bytes) = match tag {
                Self::KEY => (WireType::LengthDelimited, &self.header.key[..]),
                Self::VALUE => (WireType::LengthDelimited, value),
                _ => (WireType::Varint, &[][..]),
            };
            encode_key(tag, wire_type, out);
            encode_varint(number, out);
            out.extend_from_slice(bytes);
        }
    }

    /// The tag of each field that is not zero, with its number or length.
    fn fields(&self) -> impl Iterator<Item = (u32, u64)> {
        let header = self.header;
        let mod_revision = if header.tombstone { 0 } else { header.rev.main };
        let numbers = [
            header.key.len() as u64,
            header.create as u64,
            mod_revision as u64,
            header.number as u64,
            header.value_len as u64,
            header.lease as u64,
        ];
        (Self::KEY..)
            .zip(numbers)
            .filter(|(_, number)| *number != 0)
    }
}

/// A revision in etcd's stored form.
pub(super) fn revision_bytes(main: i64, sub: i64) -> [u8; REVISION_BYTES] {
    let mut bytes = [0; REVISION_BYTES];
    bytes[..8].copy_from_slice(&main.to_be_bytes());
    bytes[8] = SEPARATOR;
    bytes[9..].copy_from_slice(&sub.to_be_bytes());
    bytes
}

/// Reads main and sub of a revision, with or without the mark after it.
pub(super) fn parse_revision(bytes: &[u8]) -> Result<(i64, i64), Violation> {
    if bytes.len() != REVISION_BYTES && bytes.len() != REVISION_BYTES + 1 {
        return Err(Violation::RevisionLength(bytes.len()));
    }
    if bytes[8] != SEPARATOR {
        return Err(Violation::Separator(bytes[8]));
    }
    let number = |from: usize| {
        let eight = bytes[from..from + 8].try_into();
        i64::from_be_bytes(eight.expect("the slice has eight bytes"))
    };
    let (main, sub) = (number(0), number(9));
    if main < 0 || sub < 0 {
        return Err(Violation::NegativeRevision(main, sub));
    }
    Ok((main, sub))
}
