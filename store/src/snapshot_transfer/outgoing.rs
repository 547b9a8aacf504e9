//! Sending end of a snapshot transfer as a state machine without I/O: takes the receiver's frames and returns the next
//! frame to send.

use std::sync::Arc;

use bytes::Bytes;

use super::checksum::TransferChecksum;
use super::frame::{FORMAT, Frame, Hello, Position, ViewHeader};
use super::{Error, Options, View, ViewSource, frame};
use crate::mvcc::{Pieces, Revision};

/// The opening message of a transfer.
#[derive(Debug, Clone)]
pub struct Greeting {
    /// The cluster whose state is sent.
    pub cluster_id: u64,
    /// The sender's encoded `MsgSnapshot`, opaque here.
    pub message: Bytes,
}

/// The result of a completed transfer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sent {
    /// The index of the last view that was sent.
    pub index: u64,
    /// Raft term of the snapshot.
    pub term: u64,
    /// Total bytes of the frames sent.
    pub bytes: u64,
    /// Records that the receiver has now, and how many of them it had before.
    pub records: (u64, u64),
    /// The number of views taken.
    pub views: u32,
}

/// The sender's next step.
#[derive(Debug, PartialEq)]
pub(crate) enum Turn {
    /// Send this frame.
    Frame(Bytes),
    /// Wait for a frame from the receiver.
    Listen,
    /// No view is available now; retry shortly.
    Busy,
    /// The transfer is complete.
    Done(Sent),
}

/// The view that is being sent.
struct Sending {
    pieces: Pieces,
    header: ViewHeader,
    meta: Bytes,
}

enum Stage {
    Hello,
    Position,
    /// A view is needed; holds the number of failed attempts.
    View(u32),
    LiveList(Box<Sending>),
    Pieces(Box<Sending>),
    End(ViewHeader, Bytes),
    Verdict(ViewHeader),
    Done(ViewHeader),
}

/// State machine of the sending end.
pub(crate) struct Outgoing {
    source: Arc<dyn ViewSource>,
    options: Options,
    greeting: Greeting,
    stage: Stage,
    /// The number of frames sent, and received.
    sent: u64,
    frames_received: u64,
    bytes: u64,
    /// See [`Outgoing::unpacked_len`].
    unpacked_len: usize,
    views: u32,
    /// The number of completed views, and the lag in entries after the last one.
    rounds: u32,
    behind: u64,
    /// The receiver's position once it has processed all sent frames.
    reached: Revision,
    checksum: TransferChecksum,
    records_before: u64,
    /// As in [`Position`].
    index: u64,
    settled: Option<i64>,
}

impl Outgoing {
    /// A transfer from `source`.
    pub(crate) fn new(source: Arc<dyn ViewSource>, greeting: Greeting, options: Options) -> Self {
        Self {
            source,
            options,
            greeting,
            stage: Stage::Hello,
            sent: 0,
            frames_received: 0,
            bytes: 0,
            unpacked_len: 0,
            views: 0,
            rounds: 0,
            behind: u64::MAX,
            reached: Revision::default(),
            checksum: TransferChecksum::default(),
            records_before: 0,
            index: 0,
            settled: None,
        }
    }

    /// Handles a frame from the receiver.
    ///
    /// # Errors
    /// The transfer has failed.
    pub(crate) fn handle_frame(&mut self, frame: Bytes) -> Result<(), Error> {
        let frame = Frame::open(frame, self.frames_received)?;
        let number = self.frames_received;
        self.frames_received += 1;
        let stage = std::mem::replace(&mut self.stage, Stage::Hello);
        self.stage = match (stage, frame) {
            (_, Frame::Verdict(verdict)) if !verdict.error.is_empty() => {
                return Err(Error::Refused(verdict.error));
            }
            (Stage::Verdict(header), Frame::Verdict(_)) => Stage::Done(header),
            (Stage::Position, Frame::Position(position)) => {
                self.resume(&position, number)?;
                Stage::View(0)
            }
            (_, frame) => {
                let what = format!("unexpected {} frame", frame.name());
                return Err(Error::Frame { number, what });
            }
        };
        Ok(())
    }

    fn resume(&mut self, position: &Position, number: u64) -> Result<(), Error> {
        if !position.hashes_crcs {
            return Err(Error::TooOld("receiver"));
        }
        let hash = <[u8; 32]>::try_from(&position.hash[..]).map_err(|_| Error::Frame {
            number,
            what: "position has no valid hash".into(),
        })?;
        self.reached = Revision {
            main: position.main,
            sub: position.sub,
        };
        self.checksum = TransferChecksum {
            records: position.records,
            hash,
        };
        self.records_before = position.records;
        self.index = position.index;
        self.settled = position.settled;
        Ok(())
    }

    /// Returns the next step.
    ///
    /// # Errors
    /// The state cannot be read.
    pub(crate) fn turn(&mut self) -> Result<Turn, Error> {
        self.yield_view();
        loop {
            let stage = std::mem::replace(&mut self.stage, Stage::Hello);
            self.stage = match stage {
                Stage::Hello => {
                    self.stage = Stage::Position;
                    return Ok(self.frame(Frame::Hello(Hello {
                        format: FORMAT,
                        cluster_id: self.greeting.cluster_id,
                        message: self.greeting.message.clone(),
                        hashes_crcs: true,
                    })));
                }
                Stage::View(denied) => {
                    let Some(sending) = self.view(denied) else {
                        self.stage = Stage::View(denied.saturating_add(1));
                        return Ok(Turn::Busy);
                    };
                    let header = sending.header.clone();
                    if !header.lists_live_revisions {
                        // The receiver adopts this on the view's header, even if the view is abandoned next.
                        self.settled = header.settled();
                    }
                    self.stage = Stage::LiveList(Box::new(sending));
                    return Ok(self.frame(Frame::View(header)));
                }
                Stage::LiveList(mut sending) => {
                    let live_list = match sending.header.lists_live_revisions {
                        true => sending.pieces.next_live_list()?,
                        false => None,
                    };
                    if let Some(live_list) = live_list {
                        self.stage = Stage::LiveList(sending);
                        self.checksum.add_live_list(&live_list);
                        return Ok(self.frame(Frame::LiveList(frame::LiveRevisions {
                            main: live_list.upto.main,
                            sub: live_list.upto.sub,
                            present: live_list.present,
                        })));
                    }
                    self.settled = sending.header.settled();
                    Stage::Pieces(sending)
                }
                Stage::Pieces(mut sending) => {
                    if let Some(piece) = sending.pieces.next_piece()? {
                        self.reached = sending.pieces.reached();
                        self.stage = Stage::Pieces(sending);
                        self.checksum.add_piece(&piece, piece.records());
                        let unpacked_len = piece.unpacked_len();
                        let turn = self.frame(Frame::Piece(frame::Piece {
                            headers: piece.headers,
                            values: piece.values,
                        }));
                        self.unpacked_len = unpacked_len;
                        return Ok(turn);
                    }
                    let Sending { header, meta, .. } = *sending;
                    match self.is_far_behind(header.index) {
                        true => Stage::View(0),
                        false => Stage::End(header, meta),
                    }
                }
                Stage::End(header, meta) => {
                    self.stage = Stage::Verdict(header);
                    return Ok(self.frame(Frame::End(frame::End {
                        meta,
                        records: self.checksum.records,
                        hash: self.checksum.hash.to_vec().into(),
                    })));
                }
                Stage::Done(header) => {
                    let sent = self.summary(&header);
                    self.stage = Stage::Done(header);
                    return Ok(Turn::Done(sent));
                }
                waiting @ (Stage::Position | Stage::Verdict(_)) => {
                    self.stage = waiting;
                    return Ok(Turn::Listen);
                }
            };
        }
    }

    /// The uncompressed size of the last frame.
    pub(crate) fn unpacked_len(&self) -> usize {
        self.unpacked_len
    }

    /// Releases the view if it has blocked checkpoints for too long. Call this periodically while sending is blocked.
    pub(crate) fn yield_view(&mut self) {
        if let Stage::LiveList(sending) | Stage::Pieces(sending) = &self.stage
            && sending.pieces.view().written_since() >= self.options.view_bytes_max
        {
            self.stage = Stage::View(0);
        }
    }

    /// Takes a view at least as new as any that the receiver has seen.
    fn view(&mut self, denied: u32) -> Option<Sending> {
        // A new leader may have applied less than the old one, and at index 0 there is nothing to send.
        if self.source.applied() < self.index.max(1) {
            return None;
        }
        let is_urgent = denied >= self.options.patience;
        let due_bytes = self.options.view_bytes_max;
        let View {
            index,
            term,
            meta,
            records,
        } = self.source.view(due_bytes, is_urgent)?;
        self.views += 1;
        self.index = index;
        let compacted = records.compact_revision();
        let is_first = self.reached == Revision::default();
        let header = ViewHeader {
            index,
            term,
            revision: records.revision(),
            compacted,
            is_compacting: records.is_compacting(),
            lists_live_revisions: !is_first && self.settled != Some(compacted),
        };
        Some(Sending {
            pieces: Pieces::new(records, self.reached),
            header,
            meta,
        })
    }

    /// Whether enough has been written since this view to justify another round.
    fn is_far_behind(&mut self, index: u64) -> bool {
        let before = self.behind;
        self.behind = self.source.applied().saturating_sub(index);
        self.rounds += 1;
        self.behind > self.options.lag_entries_max
            && self.behind < before / 2
            && self.rounds <= self.options.rounds_max
    }

    fn summary(&self, header: &ViewHeader) -> Sent {
        Sent {
            index: header.index,
            term: header.term,
            bytes: self.bytes,
            records: (self.checksum.records, self.records_before),
            views: self.views,
        }
    }

    fn frame(&mut self, frame: Frame) -> Turn {
        let bytes = frame.seal(self.sent);
        self.sent += 1;
        self.bytes += bytes.len() as u64;
        self.unpacked_len = bytes.len();
        Turn::Frame(bytes)
    }
}
