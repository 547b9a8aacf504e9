//! Receiving end of a snapshot transfer as a state machine without I/O: takes the sender's frames and returns the
//! replies.

use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use data_encoding::HEXLOWER;
use prost::Message;

use super::checksum::TransferChecksum;
use super::frame::{FORMAT, Frame, Hello, Position, Verdict, ViewHeader};
use super::{Error, Staging, frame};
use crate::apply::{META_KEY, Meta};
use crate::mvcc::{LiveRevisions, Piece, PieceImportError, PieceImporter, Revision};

/// A received snapshot. It is durable, and takes effect once the WAL records its index.
#[derive(Debug, Clone, PartialEq)]
pub struct Received {
    /// The sender's encoded `MsgSnapshot`, opaque here.
    pub message: Bytes,
    /// The last entry that the state contains.
    pub index: u64,
    /// Raft term of the snapshot.
    pub term: u64,
    /// The checkpoint metadata, which is also in the backend.
    pub meta: Meta,
    /// Its path; see [`Staging::publish`].
    pub path: PathBuf,
}

/// The result of handling a frame.
#[derive(Debug, PartialEq)]
pub(crate) enum FrameOutcome {
    /// No reply is needed.
    Nothing,
    /// Send this frame in reply.
    Reply(Bytes),
    /// The transfer is complete; send this frame to confirm it.
    Received(Box<Received>, Bytes),
}

/// The protocol state of a stream.
enum Stage {
    Hello,
    View,
    LiveList(ViewHeader),
    Pieces(ViewHeader),
    Over,
}

/// The receiver's state, which persists across streams.
pub(crate) struct Incoming {
    cluster_id: u64,
    staging: Arc<dyn Staging>,
    importer: Option<PieceImporter>,
    checksum: TransferChecksum,
    /// As in [`Position`].
    index: u64,
    settled: Option<i64>,
    stage: Stage,
    /// The number of frames received, and sent, on this stream.
    frames_received: u64,
    sent: u64,
    message: Bytes,
}

impl Incoming {
    /// Creates a receiver without data.
    pub(crate) fn new(cluster_id: u64, staging: Arc<dyn Staging>) -> Self {
        Self {
            cluster_id,
            staging,
            importer: None,
            checksum: TransferChecksum::default(),
            index: 0,
            settled: None,
            stage: Stage::Hello,
            frames_received: 0,
            sent: 0,
            message: Bytes::new(),
        }
    }

    /// Starts a new stream; any previous one must have ended.
    pub(crate) fn begin(&mut self) {
        self.stage = Stage::Hello;
        (self.frames_received, self.sent) = (0, 0);
    }

    /// The revision of the last received record; zero before the first.
    pub(crate) fn position(&self) -> Revision {
        self.importer
            .as_ref()
            .map_or(Revision::default(), PieceImporter::last)
    }

    /// Discards the received data.
    pub(crate) fn abandon(&mut self) {
        self.importer = None;
        self.checksum = TransferChecksum::default();
        (self.index, self.settled) = (0, None);
        self.stage = Stage::Over;
        self.staging.abandon();
    }

    /// Handles a frame from the sender.
    ///
    /// # Errors
    /// The stream has failed; [`Incoming::refusal`] builds the frame for the sender. Received data is kept if it is
    /// still valid.
    pub(crate) fn handle_frame(&mut self, frame: Bytes) -> Result<FrameOutcome, Error> {
        let stage = std::mem::replace(&mut self.stage, Stage::Over);
        let frames_received = self.step(stage, frame);
        if frames_received
            .as_ref()
            .is_err_and(|error| !error.keeps_data_valid())
        {
            self.abandon();
        }
        frames_received
    }

    /// Returns the frame that reports an error to the sender.
    pub(crate) fn refusal(&mut self, error: &Error) -> Bytes {
        let error = error.to_string();
        self.frame(Frame::Verdict(Verdict { error }))
    }

    fn step(&mut self, stage: Stage, frame: Bytes) -> Result<FrameOutcome, Error> {
        let number = self.frames_received;
        let frame = Frame::open(frame, number)?;
        self.frames_received += 1;
        match (stage, frame) {
            (Stage::Hello, Frame::Hello(hello)) => {
                return self.hello(hello).map(FrameOutcome::Reply);
            }
            (Stage::View | Stage::LiveList(_) | Stage::Pieces(_), Frame::View(header)) => {
                self.view(header, number)?;
            }
            (Stage::LiveList(header), Frame::LiveList(live_list)) => {
                self.live_list(header, live_list, number)?
            }
            (Stage::Pieces(header), Frame::Piece(piece)) => self.piece(header, piece, number)?,
            (Stage::Pieces(header), Frame::End(end)) => return self.end(&header, end),
            (_, frame) => {
                let what = format!("unexpected {} frame", frame.name());
                return Err(Error::Frame { number, what });
            }
        }
        Ok(FrameOutcome::Nothing)
    }

    fn hello(&mut self, hello: Hello) -> Result<Bytes, Error> {
        if hello.format != FORMAT {
            return Err(Error::Format(hello.format));
        }
        if hello.cluster_id != self.cluster_id {
            return Err(Error::OtherCluster);
        }
        if !hello.hashes_crcs {
            return Err(Error::TooOld("sender"));
        }
        if self.importer.is_none() {
            self.importer = Some(PieceImporter::new(self.staging.begin()?));
        }
        self.message = hello.message;
        self.stage = Stage::View;
        let last = self.position();
        Ok(self.frame(Frame::Position(Position {
            main: last.main,
            sub: last.sub,
            records: self.checksum.records,
            hash: self.checksum.hash.to_vec().into(),
            index: self.index,
            settled: self.settled,
            hashes_crcs: true,
        })))
    }

    fn view(&mut self, header: ViewHeader, number: u64) -> Result<(), Error> {
        let last = self.position();
        let needs_live_list = last != Revision::default() && self.settled != Some(header.compacted);
        let wrong = if header.index < self.index || header.index == 0 {
            Some(format!(
                "view is at entry {}, older than {}",
                header.index, self.index
            ))
        } else if header.revision < last.main.max(1) {
            Some(format!("revision {} is before {last:?}", header.revision))
        } else if needs_live_list && !header.lists_live_revisions {
            Some("the live revision list must be sent first".to_owned())
        } else {
            None
        };
        if let Some(what) = wrong {
            return Err(Error::Frame { number, what });
        }
        self.index = header.index;
        if header.lists_live_revisions {
            self.importer().begin_live_lists();
            self.stage = Stage::LiveList(header);
            self.end_live_list();
        } else {
            self.settled = header.settled();
            self.stage = Stage::Pieces(header);
        }
        Ok(())
    }

    fn live_list(
        &mut self,
        header: ViewHeader,
        live_list: frame::LiveRevisions,
        number: u64,
    ) -> Result<(), Error> {
        let live_list = LiveRevisions {
            upto: Revision {
                main: live_list.main,
                sub: live_list.sub,
            },
            present: live_list.present,
        };
        self.importer()
            .retain_live(&live_list)
            .map_err(at(number))?;
        self.checksum.add_live_list(&live_list);
        self.stage = Stage::LiveList(header);
        self.end_live_list();
        Ok(())
    }

    /// Switches to records once the lists of live revisions are complete.
    fn end_live_list(&mut self) {
        let is_complete = self.importer().are_live_lists_complete();
        let stage = std::mem::replace(&mut self.stage, Stage::Over);
        self.stage = match stage {
            Stage::LiveList(header) if is_complete => {
                self.settled = header.settled();
                Stage::Pieces(header)
            }
            stage => stage,
        };
    }

    fn piece(&mut self, header: ViewHeader, piece: frame::Piece, number: u64) -> Result<(), Error> {
        let piece = Piece {
            headers: piece.headers,
            values: piece.values,
        };
        let records = self.importer().take(&piece).map_err(at(number))?;
        self.checksum.add_piece(&piece, records);
        self.stage = Stage::Pieces(header);
        Ok(())
    }

    fn end(&mut self, header: &ViewHeader, end: frame::End) -> Result<FrameOutcome, Error> {
        let mismatch = |what, ours: String, theirs: String| Error::Mismatch { what, ours, theirs };
        if end.records != self.checksum.records {
            let (ours, theirs) = (self.checksum.records.to_string(), end.records.to_string());
            return Err(mismatch("records", ours, theirs));
        }
        if end.hash != self.checksum.hash[..] {
            let (ours, theirs) = (
                HEXLOWER.encode(&self.checksum.hash),
                HEXLOWER.encode(&end.hash),
            );
            return Err(mismatch("hash", ours, theirs));
        }
        let meta = Meta::decode(end.meta.clone())
            .map_err(|error| mismatch("state", error.to_string(), "valid state metadata".into()))?;
        if (meta.applied_index, meta.applied_term) != (header.index, header.term) {
            let ours = format!("entry {}", meta.applied_index);
            return Err(mismatch("state", ours, format!("entry {}", header.index)));
        }
        let importer = self
            .importer
            .take()
            .expect("a stream has an importer after its hello frame");
        let extra = vec![(Bytes::from_static(META_KEY), end.meta)];
        importer
            .finish(header.revision, header.compacted, extra)
            .map_err(|error| match error {
                PieceImportError::Store(error) => Error::Store(error),
                PieceImportError::Refused(what) => mismatch("revisions", what, "others".into()),
            })?;
        let path = self.staging.publish(header.index)?;
        let received = Received {
            message: std::mem::take(&mut self.message),
            index: header.index,
            term: header.term,
            meta,
            path,
        };
        // The next transfer starts from scratch.
        self.checksum = TransferChecksum::default();
        (self.index, self.settled) = (0, None);
        let verdict = self.frame(Frame::Verdict(Verdict::default()));
        Ok(FrameOutcome::Received(Box::new(received), verdict))
    }

    fn importer(&mut self) -> &mut PieceImporter {
        self.importer
            .as_mut()
            .expect("a stream has an importer after its hello frame")
    }

    fn frame(&mut self, frame: Frame) -> Bytes {
        let bytes = frame.seal(self.sent);
        self.sent += 1;
        bytes
    }
}

fn at(number: u64) -> impl FnOnce(PieceImportError) -> Error {
    move |error| match error {
        PieceImportError::Refused(what) => Error::Frame { number, what },
        PieceImportError::Store(error) => Error::Store(error),
    }
}
