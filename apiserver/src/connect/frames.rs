//! Writes each WebSocket frame of a tunnel by itself, so that it gets TLS records of its own.
//!
//! Kubernetes' Python client up to version 36 polls the TCP socket before each frame. It does not see one that has been
//! decrypted together with its predecessor.

use std::io::{self, Cursor};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use tokio::io::AsyncWrite;
use tokio_tungstenite::tungstenite::protocol::frame::FrameHeader;

/// The length of the longest header of a frame.
const HEADER_BYTES_MAX: usize = 14;

pub(super) struct FrameByFrame<W> {
    writer: W,
    /// The start of a header that has been written, but is not complete.
    header: Vec<u8>,
    /// The bytes to the end of the current frame.
    rest: u64,
}

impl<W> FrameByFrame<W> {
    pub(super) fn new(writer: W) -> Self {
        Self {
            writer,
            header: Vec::new(),
            rest: 0,
        }
    }

    /// Sets `rest` if these bytes complete the next header.
    fn begin_frame(&mut self, bytes: &[u8]) {
        let start = &bytes[..bytes.len().min(HEADER_BYTES_MAX)];
        let mut header = Cursor::new([&self.header, start].concat());
        self.rest = match FrameHeader::parse(&mut header) {
            Ok(None) => return,
            Ok(Some((_, length))) => length.saturating_add(header.position()),
            // What is not WebSocket passes as it comes.
            Err(_) => u64::MAX,
        };
        self.rest -= self.header.len() as u64;
        self.header.clear();
    }
}

impl<W: AsyncWrite + Unpin> AsyncWrite for FrameByFrame<W> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        if self.rest == 0 {
            self.begin_frame(bytes);
        }
        let length = match usize::try_from(self.rest) {
            Ok(0) | Err(_) => bytes.len(),
            Ok(rest) => rest.min(bytes.len()),
        };
        let written = ready!(Pin::new(&mut self.writer).poll_write(context, &bytes[..length]))?;
        match self.rest {
            0 => self.header.extend(&bytes[..written]),
            _ => self.rest -= written as u64,
        }
        Poll::Ready(Ok(written))
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.writer).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.writer).poll_shutdown(context)
    }
}

#[tokio::test]
async fn no_write_crosses_the_end_of_a_frame() {
    use tokio::io::AsyncWriteExt as _;

    let long = [&[0x82, 126, 1, 0][..], &[7; 256]].concat();
    let bytes = [&[0x82, 2, 1, b'a'][..], &long, &[0x88, 0]].concat();
    for piece in 1..=bytes.len() {
        let mut writer = FrameByFrame::new(Vec::new());
        let mut ends = Vec::new();
        for mut rest in bytes.chunks(piece) {
            while !rest.is_empty() {
                rest = &rest[writer.write(rest).await.expect("memory is writable")..];
                ends.push(writer.writer.len());
            }
        }
        assert_eq!(writer.writer, bytes);
        assert!([4, 264, 266].iter().all(|it| ends.contains(it)), "{ends:?}");
    }
}
