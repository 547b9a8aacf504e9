//! Recovery from a damaged image table. Only the table knows the names of images and which directory is which layer, so
//! the store starts empty. Running containers still have those directories mounted, so they stay until the next boot.

use std::path::Path;
use std::{fs, io};

use serde::de::IgnoredAny;

use crate::image::{Error, layer};

const RECORD: &str = "lost-layers";
const BOOT_ID: &str = "/proc/sys/kernel/random/boot_id";

/// Renames the table if it is not JSON, and records the layers that it may have listed. The caller has locked the store.
pub(super) fn set_aside_damaged_table(root: &Path, table: &Path) -> Result<(), Error> {
    let Ok(bytes) = fs::read(table) else {
        return Ok(());
    };
    let Err(error) = serde_json::from_slice::<IgnoredAny>(&bytes) else {
        return Ok(());
    };
    let layers = root.join("layers");
    let mut text = boot_id()?;
    for number in layer::numbers(&layers).map_err(Error::io("read", &layers))? {
        text += &format!("\n{number}");
    }
    let record = root.join(RECORD);
    osutil::fs::write_private(&record, text.as_bytes()).map_err(Error::io("write", &record))?;
    let damaged = table.with_extension("json.damaged");
    fs::rename(table, damaged).map_err(Error::io("rename", table))?;
    tracing::warn!(
        path = %table.display(),
        %error,
        "failed to read the image table, starting without images: pods pull theirs again, and imported ones need \
         another `pintle image import`"
    );
    Ok(())
}

/// The layers of a table that was lost since the machine booted.
pub(super) fn layers(root: &Path) -> Result<Vec<u64>, Error> {
    let record = root.join(RECORD);
    let text = match fs::read_to_string(&record) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        text => text.map_err(Error::io("read", &record))?,
    };
    let mut lines = text.lines();
    if lines.next() == Some(&boot_id()?) {
        return Ok(lines.filter_map(|line| line.parse().ok()).collect());
    }
    fs::remove_file(&record).map_err(Error::io("remove", &record))?;
    Ok(Vec::new())
}

fn boot_id() -> Result<String, Error> {
    let text = fs::read_to_string(BOOT_ID).map_err(Error::io("read", Path::new(BOOT_ID)))?;
    Ok(text.trim().to_owned())
}
