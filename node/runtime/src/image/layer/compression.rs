//! Layer decompression: gzip, zstd or none, detected from the magic bytes regardless of the manifest's media type.

use std::io::{self, BufReader, Chain, Cursor, Read};

use parking_lot::{ReentrantMutex, ReentrantMutexGuard};
use zstd::stream::raw::{InBuffer, Operation, OutBuffer, WriteBuf};
use zstd::stream::zio;
use zstd::zstd_safe::{self, DCtx, DParameter};

/// The largest zstd window, as a power of two: 512 MiB, as in containerd.
const MAX_WINDOW_LOG: u32 = 29;
/// What each of many decoders may hold. Unless asked for long distances, encoders use windows of up to 8 MiB.
const USUAL_BYTES: usize = 16 << 20;
const BUFFER: usize = 64 << 10;

/// Held by the one thread whose decoders hold more. A layer may be compressed again in transfer.
static LARGE_WINDOW: ReentrantMutex<()> = ReentrantMutex::new(());

/// A zstd decoder that waits for its turn before it fills a large window.
pub(crate) struct Unzstd {
    context: DCtx<'static>,
    written: usize,
    turn: Option<ReentrantMutexGuard<'static, ()>>,
}

fn zstd_error(code: usize) -> io::Error {
    io::Error::other(zstd_safe::get_error_name(code))
}

impl Operation for Unzstd {
    fn run<C: WriteBuf + ?Sized>(
        &mut self,
        input: &mut InBuffer<'_>,
        output: &mut OutBuffer<'_, C>,
    ) -> io::Result<usize> {
        // A window takes memory only as it is written.
        if self.turn.is_none() && self.written.min(self.context.sizeof()) > USUAL_BYTES {
            self.turn = Some(LARGE_WINDOW.lock());
        }
        let before = output.pos();
        let wanted = self.context.decompress_stream(output, input);
        self.written = self.written.saturating_add(output.pos() - before);
        wanted.map_err(zstd_error)
    }

    fn finish<C: WriteBuf + ?Sized>(
        &mut self,
        _: &mut OutBuffer<'_, C>,
        finished_frame: bool,
    ) -> io::Result<usize> {
        let cut = || io::Error::new(io::ErrorKind::UnexpectedEof, "incomplete frame");
        finished_frame.then_some(0).ok_or_else(cut)
    }
}

/// The input, with the bytes that were read to detect the format put back.
type Rewound<R> = BufReader<Chain<Cursor<Vec<u8>>, R>>;

/// A reader that decompresses its input if it is compressed.
pub(crate) enum Plain<R: Read> {
    As(Rewound<R>),
    Gzip(Box<flate2::bufread::MultiGzDecoder<Rewound<R>>>),
    Zstd(Box<zio::Reader<Rewound<R>, Unzstd>>),
}

impl<R: Read> Plain<R> {
    pub(crate) fn of(mut inner: R) -> io::Result<Self> {
        let mut start = Vec::new();
        inner.by_ref().take(4).read_to_end(&mut start)?;
        let gzip = start.starts_with(&[0x1f, 0x8b]);
        // A regular frame, or a skippable one, such as pzstd starts with.
        let zstd = matches!(
            start[..],
            [0x28, 0xb5, 0x2f, 0xfd] | [0x50..=0x5f, 0x2a, 0x4d, 0x18]
        );
        let whole = BufReader::with_capacity(BUFFER, Cursor::new(start).chain(inner));
        Ok(if gzip {
            Self::Gzip(Box::new(flate2::bufread::MultiGzDecoder::new(whole)))
        } else if zstd {
            let mut context = DCtx::create();
            let limited = context.set_parameter(DParameter::WindowLogMax(MAX_WINDOW_LOG));
            limited.map_err(zstd_error)?;
            let decoder = Unzstd {
                context,
                written: 0,
                turn: None,
            };
            Self::Zstd(Box::new(zio::Reader::new(whole, decoder)))
        } else {
            Self::As(whole)
        })
    }

    /// The inner reader. Bytes after the compressed stream may be unread.
    pub(crate) fn into_inner(self) -> R {
        let whole = match self {
            Self::As(whole) => whole,
            Self::Gzip(decoder) => decoder.into_inner(),
            Self::Zstd(decoder) => decoder.into_inner(),
        };
        whole.into_inner().into_inner().1
    }
}

impl<R: Read> Read for Plain<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self {
            Self::As(inner) => inner.read(buffer),
            Self::Gzip(decoder) => decoder.read(buffer),
            Self::Zstd(decoder) => decoder.read(buffer),
        }
    }
}

#[test]
fn only_a_decoder_that_fills_a_large_window_takes_the_turn() {
    use std::io::Write as _;
    for (window_log, mebibytes, takes) in [(23, 20, false), (28, 1, false), (28, 20, true)] {
        let mut encoder = zstd::Encoder::new(Vec::new(), 1).unwrap();
        encoder.window_log(window_log).unwrap();
        encoder.write_all(&vec![0; mebibytes << 20]).unwrap();
        let packed = encoder.finish().unwrap();
        let mut plain = Plain::of(&packed[..]).unwrap();
        io::copy(&mut plain, &mut io::sink()).unwrap();
        assert_eq!(LARGE_WINDOW.is_owned_by_current_thread(), takes);
    }
}
