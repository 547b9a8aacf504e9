//! `tailLines` support: finds the offset of the last lines of a log file.

use std::io::SeekFrom;

use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncSeek, AsyncSeekExt as _};

/// The block size for reading backwards.
const BLOCK: u64 = 16 * 1024;

/// The offset of the last `lines` lines. A line without a newline does not count.
pub(super) async fn start<F>(file: &mut F, lines: u64) -> std::io::Result<u64>
where
    F: AsyncRead + AsyncSeek + Unpin,
{
    let mut right = file.seek(SeekFrom::End(0)).await?;
    let mut found = 0;
    let mut block = Vec::new();
    while right > 0 {
        let left = right.saturating_sub(BLOCK);
        file.seek(SeekFrom::Start(left)).await?;
        block.clear();
        (&mut *file)
            .take(right - left)
            .read_to_end(&mut block)
            .await?;
        for (offset, _) in block
            .iter()
            .enumerate()
            .rev()
            .filter(|(_, byte)| **byte == b'\n')
        {
            if found == lines {
                return Ok(left + offset as u64 + 1);
            }
            found += 1;
        }
        right = left;
    }
    Ok(0)
}
