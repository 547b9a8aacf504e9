//! Receiving end of a snapshot transfer as a state machine without I/O: takes the sender's frames and returns the
//! replies.

use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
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
    /// Where it lies; see [`Staging::publish`].
    pub path: PathBuf,
}

/// The result of handling a frame.
#[derive(Debug, PartialEq)]
pub enum Heard {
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
    Roll(ViewHeader),
    Pieces(ViewHeader),
    Over,
}

/// The receiver's state, which persists across streams.
pub struct Incoming {
    cluster_id: u64,
    site: Arc<dyn Staging>,
    intake: Option<PieceImporter>,
    tally: TransferChecksum,
    /// As in [`Position`].
    index: u64,
    settled: Option<i64>,
    stage: Stage,
    /// The number of frames received, and sent, on this stream.
    heard: u64,
    sent: u64,
    message: Bytes,
}

impl Incoming {
    /// Creates a receiver without data.
    pub fn new(cluster_id: u64, site: Arc<dyn Staging>) -> Self {
        Self {
            cluster_id,
            site,
            intake: None,
            tally: TransferChecksum::default(),
            index: 0,
            settled: None,
            stage: Stage::Hello,
            heard: 0,
            sent: 0,
            message: Bytes::new(),
        }
    }

    /// Starts a new stream; any previous one must have ended.
    pub fn begin(&mut self) {
        self.stage = Stage::Hello;
        (self.heard, self.sent) = (0, 0);
    }

    /// The revision of the last received record; zero before the first.
    pub fn position(&self) -> Revision {
        self.intake
            .as_ref()
            .map_or(Revision::default(), PieceImporter::last)
    }

    /// Discards the received data.
    pub fn abandon(&mut self) {
        self.intake = None;
        self.tally = TransferChecksum::default();
        (self.index, self.settled) = (0, None);
        self.stage = Stage::Over;
        self.site.abandon();
    }

    /// Handles a frame from the sender.
    ///
    /// # Errors
    /// The stream has failed; [`Incoming::refusal`] builds the frame for the sender. Received data is kept if it is
    /// still valid.
    pub fn hear(&mut self, frame: Bytes) -> Result<Heard, Error> {
        let stage = std::mem::replace(&mut self.stage, Stage::Over);
        let heard = self.step(stage, frame);
        if heard
            .as_ref()
            .is_err_and(|error| !error.leaves_data_sound())
        {
            self.abandon();
        }
        heard
    }

    /// Returns the frame that reports an error to the sender.
    pub fn refusal(&mut self, error: &Error) -> Bytes {
        let error = error.to_string();
        self.frame(Frame::Verdict(Verdict { error }))
    }

    fn step(&mut self, stage: Stage, frame: Bytes) -> Result<Heard, Error> {
        let number = self.heard;
        let frame = Frame::open(frame, number)?;
        self.heard += 1;
        match (stage, frame) {
            (Stage::Hello, Frame::Hello(hello)) => return self.hello(hello).map(Heard::Reply),
            (Stage::View | Stage::Roll(_) | Stage::Pieces(_), Frame::View(header)) => {
                self.view(header, number)?;
            }
            (Stage::Roll(header), Frame::Roll(roll)) => self.roll(header, roll, number)?,
            (Stage::Pieces(header), Frame::Piece(piece)) => self.piece(header, piece, number)?,
            (Stage::Pieces(header), Frame::End(end)) => return self.end(&header, end),
            (_, frame) => {
                let what = format!("unexpected {} frame", frame.name());
                return Err(Error::Frame { number, what });
            }
        }
        Ok(Heard::Nothing)
    }

    fn hello(&mut self, hello: Hello) -> Result<Bytes, Error> {
        if hello.format != FORMAT {
            return Err(Error::Format(hello.format));
        }
        if hello.cluster_id != self.cluster_id {
            return Err(Error::OtherCluster);
        }
        if self.intake.is_none() {
            self.intake = Some(PieceImporter::new(self.site.begin()?));
        }
        self.message = hello.message;
        self.stage = Stage::View;
        let last = self.position();
        Ok(self.frame(Frame::Position(Position {
            main: last.main,
            sub: last.sub,
            records: self.tally.records,
            hash: self.tally.hash.to_vec().into(),
            index: self.index,
            settled: self.settled,
        })))
    }

    fn view(&mut self, header: ViewHeader, number: u64) -> Result<(), Error> {
        let last = self.position();
        let needs_roll = last != Revision::default() && self.settled != Some(header.compacted);
        let wrong = if header.index < self.index || header.index == 0 {
            Some(format!(
                "view is at entry {}, older than {}",
                header.index, self.index
            ))
        } else if header.revision < last.main.max(1) {
            Some(format!("revision {} is before {last:?}", header.revision))
        } else if needs_roll && !header.calls_roll {
            Some("the live revision list must be sent first".to_owned())
        } else {
            None
        };
        if let Some(what) = wrong {
            return Err(Error::Frame { number, what });
        }
        self.index = header.index;
        if header.calls_roll {
            self.intake().begin_roll();
            self.stage = Stage::Roll(header);
            self.end_roll();
        } else {
            self.settled = header.settled();
            self.stage = Stage::Pieces(header);
        }
        Ok(())
    }

    fn roll(
        &mut self,
        header: ViewHeader,
        roll: frame::LiveRevisions,
        number: u64,
    ) -> Result<(), Error> {
        let roll = LiveRevisions {
            upto: Revision {
                main: roll.main,
                sub: roll.sub,
            },
            present: roll.present,
        };
        self.intake().call(&roll).map_err(at(number))?;
        self.tally.add_roll(&roll);
        self.stage = Stage::Roll(header);
        self.end_roll();
        Ok(())
    }

    /// Switches to records once the lists of live revisions are complete.
    fn end_roll(&mut self) {
        let is_complete = self.intake().is_roll_complete();
        let stage = std::mem::replace(&mut self.stage, Stage::Over);
        self.stage = match stage {
            Stage::Roll(header) if is_complete => {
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
        let records = self.intake().take(&piece).map_err(at(number))?;
        self.tally.add_piece(&piece, records);
        self.stage = Stage::Pieces(header);
        Ok(())
    }

    fn end(&mut self, header: &ViewHeader, end: frame::End) -> Result<Heard, Error> {
        let mismatch = |what, ours: String, theirs: String| Error::Mismatch { what, ours, theirs };
        if end.records != self.tally.records {
            let (ours, theirs) = (self.tally.records.to_string(), end.records.to_string());
            return Err(mismatch("records", ours, theirs));
        }
        if end.hash != self.tally.hash[..] {
            let (ours, theirs) = (hex(&self.tally.hash), hex(&end.hash));
            return Err(mismatch("hash", ours, theirs));
        }
        let meta = Meta::decode(end.meta.clone())
            .map_err(|error| mismatch("state", error.to_string(), "valid state metadata".into()))?;
        if (meta.applied_index, meta.applied_term) != (header.index, header.term) {
            let ours = format!("entry {}", meta.applied_index);
            return Err(mismatch("state", ours, format!("entry {}", header.index)));
        }
        let intake = self
            .intake
            .take()
            .expect("a stream has an importer after its hello frame");
        let extra = vec![(Bytes::from_static(META_KEY), end.meta)];
        intake
            .finish(header.revision, header.compacted, extra)
            .map_err(|error| match error {
                PieceImportError::Store(error) => Error::Store(error),
                PieceImportError::Refused(what) => mismatch("revisions", what, "others".into()),
            })?;
        let path = self.site.publish(header.index)?;
        let received = Received {
            message: std::mem::take(&mut self.message),
            index: header.index,
            term: header.term,
            meta,
            path,
        };
        // The next transfer starts from scratch.
        self.tally = TransferChecksum::default();
        (self.index, self.settled) = (0, None);
        let verdict = self.frame(Frame::Verdict(Verdict::default()));
        Ok(Heard::Received(Box::new(received), verdict))
    }

    fn intake(&mut self) -> &mut PieceImporter {
        self.intake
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

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}
