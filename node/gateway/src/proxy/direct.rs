//! The HTTP/1 client for requests without a body, which are most. It runs in the task of the client's connection and
//! borrows the request; hyper's client costs a second task, three channels, and a copy of the request for retries.

#[cfg(test)]
mod tests;

use std::io;
use std::pin::pin;
use std::task::{Context, Poll, ready};

use bytes::{Buf as _, Bytes, BytesMut};
use http::header::{CONNECTION, CONTENT_LENGTH, TRANSFER_ENCODING};
use http::{HeaderMap, HeaderName, HeaderValue, Method, Request, Response, StatusCode};
use http_body::{Frame, SizeHint};
use httparse::Status;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpStream;

use super::BUFFER_SIZE;
use super::body::BoxError;

const MAX_HEADERS: usize = 100;
/// The least room for a read.
const MIN_READ: usize = 4 << 10;

/// A connection to an endpoint, and the body of its current response.
pub(super) struct Direct<S = TcpStream> {
    stream: S,
    output: Vec<u8>,
    input: BytesMut,
    expected: Expected,
    keeps_alive: bool,
}

/// The next part of a response's body.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Expected {
    Nothing,
    Length(u64),
    UntilClose,
    ChunkSize,
    /// The rest of a chunk, and then its line end.
    Chunk(u64),
    Trailers,
}

impl Direct {
    /// Whether the endpoint has neither closed the idle connection nor sent anything on it.
    pub(super) fn is_open(&self) -> bool {
        let read = self.stream.try_read(&mut [0]);
        read.is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock)
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> Direct<S> {
    pub(super) fn new(stream: S) -> Self {
        Self {
            stream,
            output: Vec::new(),
            input: BytesMut::new(),
            expected: Expected::Nothing,
            keeps_alive: false,
        }
    }

    /// Sends the head of a request, and reads the head of its final response.
    pub(super) async fn send<B>(&mut self, request: &Request<B>) -> Result<Response<()>, BoxError> {
        self.keeps_alive = false;
        // The start of the buffer is likelier to be in the CPU's cache than its unused end.
        _ = self.input.try_reclaim(self.input.capacity() + 1);
        encode(request, &mut self.output);
        self.stream.write_all(&self.output).await?;
        loop {
            match self.parse_head(request.method())? {
                Some(head) if head.status() == StatusCode::SWITCHING_PROTOCOLS => {
                    return Err("the endpoint switched protocols without a request to".into());
                }
                Some(head) if head.status().is_informational() => {}
                Some(head) => return Ok(head),
                None => std::future::poll_fn(|cx| self.poll_more(cx)).await?,
            }
        }
    }

    fn parse_head(&mut self, method: &Method) -> Result<Option<Response<()>>, BoxError> {
        if self.input.is_empty() {
            return Ok(None);
        }
        let mut slots = [std::mem::MaybeUninit::uninit(); MAX_HEADERS];
        let mut parsed = httparse::Response::new(&mut []);
        let parser = httparse::ParserConfig::default();
        let status =
            parser.parse_response_with_uninit_headers(&mut parsed, &self.input, &mut slots)?;
        let Status::Complete(length) = status else {
            return Ok(None);
        };
        let mut head = Response::new(());
        *head.status_mut() = StatusCode::from_u16(parsed.code.unwrap_or_default())?;
        *head.headers_mut() = header_map(parsed.headers, &self.input[..length])?;
        let is_close = |token: &[u8]| token.eq_ignore_ascii_case(b"close");
        self.keeps_alive =
            parsed.version == Some(1) && !tokens(head.headers(), CONNECTION).any(is_close);
        self.input.advance(length);
        self.expected = framing(method, &mut head)?;
        Ok(Some(head))
    }

    /// Reads into the buffer, and returns the number of bytes.
    fn poll_read(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<usize>> {
        if self.input.capacity() - self.input.len() < MIN_READ {
            self.input.reserve(match self.expected {
                Expected::Length(left) | Expected::Chunk(left) => {
                    left.clamp(2 * MIN_READ as u64, BUFFER_SIZE.into()) as usize
                }
                _ => 2 * MIN_READ,
            });
        }
        pin!(self.stream.read_buf(&mut self.input)).poll(cx)
    }

    /// Reads more of an incomplete part of a response.
    fn poll_more(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        if self.input.len() >= BUFFER_SIZE as usize {
            return Poll::Ready(Err("the response's header is too large".into()));
        }
        Poll::Ready(match ready!(self.poll_read(cx))? {
            0 => Err("the endpoint closed the connection before the response's end".into()),
            _ => Ok(()),
        })
    }

    pub(super) fn poll_frame(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        loop {
            if let Some(frame) = self.decode()? {
                return Poll::Ready(Some(Ok(frame)));
            }
            match self.expected {
                Expected::Nothing => return Poll::Ready(None),
                Expected::UntilClose => {
                    if ready!(self.poll_read(cx))? == 0 {
                        (self.expected, self.keeps_alive) = (Expected::Nothing, false);
                    }
                }
                _ => ready!(self.poll_more(cx))?,
            }
        }
    }

    /// Takes the next frame from the buffer.
    fn decode(&mut self) -> Result<Option<Frame<Bytes>>, BoxError> {
        while !self.input.is_empty() {
            match &mut self.expected {
                Expected::Nothing => break,
                Expected::UntilClose => return Ok(Some(Frame::data(self.input.split().freeze()))),
                Expected::Chunk(0) => {
                    match self.input.get(..2) {
                        None => break,
                        Some(b"\r\n") => self.input.advance(2),
                        Some(_) => return Err("a chunk is longer than its size".into()),
                    }
                    self.expected = Expected::ChunkSize;
                }
                Expected::Length(left) | Expected::Chunk(left) => {
                    let length = (*left).min(self.input.len() as u64);
                    *left -= length;
                    if self.expected == Expected::Length(0) {
                        self.expected = Expected::Nothing;
                    }
                    let data = self.input.split_to(length as usize);
                    return Ok(Some(Frame::data(data.freeze())));
                }
                Expected::ChunkSize => {
                    let parsed = httparse::parse_chunk_size(&self.input).ok();
                    let parsed = parsed.filter(|_| self.input[0].is_ascii_hexdigit());
                    let Status::Complete((length, size)) = parsed.ok_or("invalid chunk size")?
                    else {
                        break;
                    };
                    self.input.advance(length);
                    self.expected = match size {
                        0 => Expected::Trailers,
                        size => Expected::Chunk(size),
                    };
                }
                Expected::Trailers => {
                    let mut slots = [httparse::EMPTY_HEADER; MAX_HEADERS];
                    let parsed = httparse::parse_headers(&self.input, &mut slots)?;
                    let Status::Complete((length, trailers)) = parsed else {
                        break;
                    };
                    let trailers = header_map(trailers, &self.input[..length])?;
                    self.input.advance(length);
                    self.expected = Expected::Nothing;
                    return Ok((!trailers.is_empty()).then(|| Frame::trailers(trailers)));
                }
            }
        }
        Ok(None)
    }

    pub(super) fn is_end_stream(&self) -> bool {
        self.expected == Expected::Nothing
    }

    pub(super) fn size_hint(&self) -> SizeHint {
        match self.expected {
            Expected::Nothing => SizeHint::with_exact(0),
            Expected::Length(left) => SizeHint::with_exact(left),
            _ => SizeHint::default(),
        }
    }

    /// Whether the response has been read to its end, with nothing after it, and the endpoint takes another request.
    pub(super) fn is_reusable(&self) -> bool {
        self.keeps_alive && self.is_end_stream() && self.input.is_empty()
    }
}

fn encode<B>(request: &Request<B>, out: &mut Vec<u8>) {
    out.clear();
    let mut write = |parts: [&[u8]; 4]| parts.iter().for_each(|it| out.extend_from_slice(it));
    let target = request.uri().path_and_query().map_or("/", |it| it.as_str());
    let method = request.method().as_str().as_bytes();
    write([method, b" ", target.as_bytes(), b" HTTP/1.1\r\n"]);
    for (name, value) in request.headers() {
        // Whatever a client or a filter has set, no body follows.
        let value = match name.as_str() {
            "transfer-encoding" => continue,
            "content-length" => b"0",
            _ => value.as_bytes(),
        };
        write([name.as_str().as_bytes(), b": ", value, b"\r\n"]);
    }
    out.extend_from_slice(b"\r\n");
}

/// `headers` point into `block`. Their values share one copy of it.
fn header_map(headers: &[httparse::Header<'_>], block: &[u8]) -> Result<HeaderMap, BoxError> {
    let (copy, mut map) = (
        Bytes::copy_from_slice(block),
        HeaderMap::with_capacity(headers.len()),
    );
    for header in headers {
        let value = match header.value.len() {
            0 => Bytes::new(),
            length => {
                let start = header.value.as_ptr().addr() - block.as_ptr().addr();
                copy.slice(start..start + length)
            }
        };
        let name = HeaderName::from_bytes(header.name.as_bytes())?;
        map.append(name, HeaderValue::from_maybe_shared(value)?);
    }
    Ok(map)
}

fn tokens(headers: &HeaderMap, name: HeaderName) -> impl Iterator<Item = &[u8]> {
    let values = headers.get_all(name).into_iter();
    let tokens = values.flat_map(|it| it.as_bytes().split(|byte| *byte == b','));
    tokens.map(<[u8]>::trim_ascii)
}

/// How the body of a response is delimited (RFC 9112, 6.3).
fn framing(method: &Method, head: &mut Response<()>) -> Result<Expected, BoxError> {
    if method == Method::HEAD || matches!(head.status().as_u16(), 100..200 | 204 | 304) {
        return Ok(Expected::Nothing);
    }
    let coding = tokens(head.headers(), TRANSFER_ENCODING).last();
    if let Some(is_chunked) = coding.map(|it| it.eq_ignore_ascii_case(b"chunked")) {
        head.headers_mut().remove(CONTENT_LENGTH);
        return Ok(match is_chunked {
            true => Expected::ChunkSize,
            false => Expected::UntilClose,
        });
    }
    let mut lengths = tokens(head.headers(), CONTENT_LENGTH);
    let Some(first) = lengths.next() else {
        return Ok(Expected::UntilClose);
    };
    let is_valid = first.iter().all(u8::is_ascii_digit) && lengths.all(|other| other == first);
    let length = str::from_utf8(first)?.parse().ok().filter(|_| is_valid);
    Ok(match length.ok_or("invalid Content-Length")? {
        0 => Expected::Nothing,
        length => Expected::Length(length),
    })
}
