//! SPDY header blocks: name-value pairs, zlib-compressed with the SPDY dictionary.
//!
//! All blocks in one direction share a compression context, so they must be decoded in order and none may be skipped.

use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};
use flate2::{Decompress, FlushDecompress};

use super::Malformed;

/// The maximum size of a stream's headers, in bytes.
const MAX: usize = 64 * 1024;

/// The words of the dictionary, each with its length before it.
const WORDS: &str = "options head post put delete trace accept accept-charset accept-encoding accept-language \
    accept-ranges age allow authorization cache-control connection content-base content-encoding \
    content-language content-length content-location content-md5 content-range content-type date etag expect \
    expires from host if-match if-modified-since if-none-match if-range if-unmodified-since last-modified \
    location max-forwards pragma proxy-authenticate proxy-authorization range referer retry-after server te \
    trailer transfer-encoding upgrade user-agent vary via warning www-authenticate method get status 200_OK \
    version HTTP/1.1 url public set-cookie keep-alive origin";

/// The rest of the SPDY dictionary, after [`WORDS`].
const TAIL: &str = "100101201202205206300302303304305306307402405406407408409410411412413414415416417502504505\
    203 Non-Authoritative Information204 No Content301 Moved Permanently400 Bad Request401 Unauthorized\
    403 Forbidden404 Not Found500 Internal Server Error501 Not Implemented503 Service Unavailable\
    Jan Feb Mar Apr May Jun Jul Aug Sept Oct Nov Dec 00:00:00 Mon, Tue, Wed, Thu, Fri, Sat, Sun, GMT\
    chunked,text/html,image/png,image/jpg,image/gif,application/xml,application/xhtml+xml,text/plain,\
    text/javascript,publicprivatemax-age=gzip,deflate,sdchcharset=utf-8charset=iso-8859-1,utf-,*,enq=0.";

/// The dictionary of SPDY/3.
pub(super) fn dictionary() -> Vec<u8> {
    let mut result = Vec::with_capacity(1423);
    for word in WORDS.split(' ') {
        let word = word.replace('_', " ");
        result.put_u32(u32::try_from(word.len()).expect("words are short"));
        result.put_slice(word.as_bytes());
    }
    result.put_slice(TAIL.as_bytes());
    result
}

/// Names, in lower case, and their values.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Headers(pub(super) Vec<(String, String)>);

impl Headers {
    /// The value of a name in lower case; empty if there is none.
    pub(crate) fn get(&self, name: &str) -> &str {
        let found = self.0.iter().find(|(known, _)| known == name);
        found.map_or("", |(_, value)| value)
    }

    /// Reads an uncompressed block.
    fn read(mut block: Bytes) -> Result<Self, Malformed> {
        fn text(block: &mut Bytes) -> Result<String, Malformed> {
            let length = block.try_get_u32().map_err(|_| Malformed::Headers)?;
            let length = usize::try_from(length).map_err(|_| Malformed::Headers)?;
            if length > block.len() {
                return Err(Malformed::Headers);
            }
            let text = block.split_to(length);
            Ok(String::from_utf8_lossy(&text).into_owned())
        }
        let count = block.try_get_u32().map_err(|_| Malformed::Headers)?;
        let mut result = Vec::new();
        for _ in 0..count {
            let name = text(&mut block)?.to_ascii_lowercase();
            result.push((name, text(&mut block)?));
        }
        Ok(Self(result))
    }
}

/// Decompresses the header blocks of one direction.
pub(super) struct Inflater(Decompress);

impl Inflater {
    pub(super) fn new() -> Self {
        Self(Decompress::new(true))
    }

    /// Decodes the next header block.
    pub(super) fn read(&mut self, mut block: &[u8]) -> Result<Headers, Malformed> {
        let mut inflated = Vec::with_capacity(1024);
        loop {
            let (taken, given) = (self.0.total_in(), self.0.total_out());
            let result = self
                .0
                .decompress_vec(block, &mut inflated, FlushDecompress::Sync);
            let taken = usize::try_from(self.0.total_in() - taken).expect("it fits the block");
            block = &block[taken..];
            match result {
                Ok(_) if inflated.len() > MAX => return Err(Malformed::TooLong),
                Ok(_) if block.is_empty() && inflated.len() < inflated.capacity() => break,
                Ok(_)
                    if taken == 0
                        && self.0.total_out() == given
                        && inflated.len() < inflated.capacity() =>
                {
                    return Err(Malformed::Headers);
                }
                Ok(_) => inflated.reserve(1024),
                Err(error) if error.needs_dictionary().is_some() => {
                    let set = self.0.set_dictionary(&dictionary());
                    set.map_err(|_| Malformed::Headers)?;
                }
                Err(_) => return Err(Malformed::Headers),
            }
        }
        Headers::read(inflated.into())
    }
}

/// Writes the blocks of one direction. They are a few dozen bytes long, so they are put into zlib's format as
/// they are: compressing them would take a quarter of a megabyte per connection.
#[derive(Default)]
pub(super) struct Deflater {
    is_begun: bool,
}

impl Deflater {
    /// Encodes the next header block.
    pub(super) fn write(&mut self, headers: &[(&str, &str)], into: &mut BytesMut) {
        let mut block = BytesMut::new();
        let length = |of: usize| u32::try_from(of).expect("headers are short");
        block.put_u32(length(headers.len()));
        for (name, value) in headers {
            for text in [name.to_ascii_lowercase().as_str(), *value] {
                block.put_u32(length(text.len()));
                block.put_slice(text.as_bytes());
            }
        }
        if !std::mem::replace(&mut self.is_begun, true) {
            // Deflate with a window of 32 KiB, no dictionary.
            into.put_slice(&[0x78, 0x01]);
        }
        for part in block.chunks(usize::from(u16::MAX)) {
            let length = u16::try_from(part.len()).expect("chunks are as short");
            // A stored block, not the last one.
            into.put_u8(0);
            into.put_u16_le(length);
            into.put_u16_le(!length);
            into.put_slice(part);
        }
        // An empty block marks a flush, before which Go's reader returns nothing.
        into.put_slice(&[0, 0, 0, 0xff, 0xff]);
    }
}
