//! Record count and running SHA-256 with which both ends verify a snapshot transfer.

use ring::digest::{Context, SHA256};

use crate::mvcc::{LiveRevisions, Piece};

const LIVE_LIST: u8 = 2;
const PIECE_CRCS: u8 = 3;

/// The checksum of the records sent or received; see [`super`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct TransferChecksum {
    pub(super) records: u64,
    pub(super) hash: [u8; 32],
}

impl TransferChecksum {
    pub(super) fn add_piece(&mut self, piece: &Piece, records: usize) {
        self.records += records as u64;
        let length = (piece.headers.len() as u64).to_le_bytes();
        // Both ends verify the CRCs, so these can stand for the piece's bytes.
        let [headers, values] = piece.checksums().map(u32::to_le_bytes);
        self.add(&[&[PIECE_CRCS], &length, &headers, &values]);
    }

    pub(super) fn add_live_list(&mut self, live_list: &LiveRevisions) {
        let (main, sub) = (
            live_list.upto.main.to_le_bytes(),
            live_list.upto.sub.to_le_bytes(),
        );
        self.add(&[&[LIVE_LIST], &main, &sub, &live_list.present]);
    }

    fn add(&mut self, parts: &[&[u8]]) {
        let mut hash = Context::new(&SHA256);
        hash.update(&self.hash);
        parts.iter().for_each(|part| hash.update(part));
        self.hash.copy_from_slice(hash.finish().as_ref());
    }
}
