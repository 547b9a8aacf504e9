//! A compact notation for layer tarballs, in which a mutation rarely breaks a checksum, a length or the alignment.
//!
//! ```text
//! image = layer { "~" layer }
//! layer = entry { ";" entry }
//! entry = type "|" name "|" link "|" data "|" mode "|" uid "|" gid "|" mtime "|" size "|" magic "|" rest of the header
//! ```
//!
//! Empty and missing fields keep valid defaults. Type `X` is a PAX header with records that are separated by `&` and
//! get their lengths here. Type `B` is its data alone, without a header.

use std::ops::Range;

use crate::archive::{self, pad, set_checksum, set_field};

/// Where the fields after the data belong.
const FIELDS: [Range<usize>; 7] = [
    100..108,
    108..116,
    116..124,
    136..148,
    124..136,
    257..265,
    329..512,
];

/// The tarballs of an image, lowest first.
pub(super) fn expand(image: &[u8]) -> impl Iterator<Item = Vec<u8>> {
    split(image, b'~').map(|layer| split(layer, b';').map(entry).collect::<Vec<_>>().concat())
}

/// Images with every type of entry, and with links and paths that lead out of the layer.
pub(super) fn samples() -> Vec<Vec<u8>> {
    // GNU's sparse header: one piece of 4 bytes at offset 8, in a file of 64.
    let sparse = format!(
        "S|holes||data||||||ustar  |{:\0<57}{:\0<12}{:\0<85}100",
        "", "10", "4"
    );
    let map = format!("{:\0<512}data", "1\n8\n4\n");
    let samples = [
        "5|./;5|d/|||1777|12|34|1234;0|d/f||text|4755;1|d/h|d/f;2|s|d;0|s/g||more;6|p;3|c|||||||||1;4|b",
        "0|a/b/c||x;0|a/.wh.b;0|.wh.gone;5|gone;0|a/.wh..wh..opq;0|.wh..wh.plnk;0|a||file",
        "L|||long/name;K|||long/link;2|n|l;g|||9 a=b;X|||path=p/q&uid=7&gid=8&mtime=-1.5&size=1&SCHILY.xattr.user.a=b;0|n||x",
        "X|||SCHILY.xattr.trusted.overlay.opaque=y&SCHILY.xattr.user.a=b;5|d;X|||linkpath=d;2|l",
        "X|||GNU.sparse.size=64&GNU.sparse.map=8,2,16,2;0|a||data;X|||GNU.sparse.size=9&GNU.sparse.offset=1&GNU.sparse.numbytes=1;0|b||x",
        &format!("X|||GNU.sparse.major=1&GNU.sparse.name=real&GNU.sparse.realsize=64;0|a||{map}"),
        &sparse,
        "2|out|/scratch/beside;0|out/file||x;0|../../../beside/file||x;2|up|../../../beside;5|up/d;0|up/.wh.file",
        "2|f|/scratch/beside/file;1|h|f;0|f||x;2|d|/scratch/beside;5|d|||700~1|g|/scratch/beside/file~1|g|../../../beside/file",
        "5|usr|||711|1;5|usr/lib;2|lib|usr/lib;2|out|/scratch/beside~0|lib/a||x;1|lib/b|lib/a;2|lib/l|a;0|usr/.wh.c~0|out/file||x;0|lib/.wh..wh..opq",
        "X|||SCHILY.xattr.user.a=b;5|d|||700;2|up|../../../beside;2|loop|loop~0|d/e/f;0|up/file;6|up/p~0|loop/x",
    ];
    samples.map(|text| text.as_bytes().to_vec()).to_vec()
}

fn entry(text: &[u8]) -> Vec<u8> {
    let mut fields = split(text, b'|');
    let [kind, name, link, data] = std::array::from_fn(|_| fields.next().unwrap_or_default());
    let (kind, data) = match kind.first().copied().unwrap_or(0) {
        b'X' => (b'x', split(data, b'&').flat_map(pax_record).collect()),
        kind => (kind, data.to_vec()),
    };
    let mut header = archive::header(name, data.len());
    header[156] = kind;
    set_field(&mut header, 157..257, link);
    for (value, range) in fields.zip(FIELDS).filter(|(value, _)| !value.is_empty()) {
        set_field(&mut header, range, value);
    }
    set_checksum(&mut header);
    let mut blocks = if kind == b'B' {
        data
    } else {
        [&header[..], &data].concat()
    };
    pad(&mut blocks);
    blocks
}

fn pax_record(text: &[u8]) -> Vec<u8> {
    // The length counts its own digits, so they have a fixed width.
    [format!("{:06} ", text.len() + 8).as_bytes(), text, b"\n"].concat()
}

fn split(text: &[u8], separator: u8) -> impl Iterator<Item = &[u8]> {
    text.split(move |byte| *byte == separator)
}
