//! A container image of the running binary.

mod contents;
mod oci;

use std::io::{self, BufWriter};
use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use indicatif::ProgressBar;
use runtime::image::OwnImage;
use tempfile::NamedTempFile;

use contents::Contents;

pub(crate) const VERSIONED_NAME: &str = concat!("localhost/pintle:", env!("CARGO_PKG_VERSION"));

/// The image for a node's runtime, which builds it for the first pod that names it.
pub(crate) fn on_demand() -> OwnImage {
    OwnImage {
        names: ["localhost/pintle:latest", VERSIONED_NAME]
            .map(str::to_owned)
            .into(),
        write: |file, names| {
            let contents =
                Contents::find().map_err(|error| io::Error::other(format!("{error:#}")))?;
            oci::write(&contents, names, &[], BufWriter::new(file))
        },
    }
}

/// Writes the archive to a temporary file in `dir`. `arguments` are the default ones of its entry point.
pub(crate) fn write(
    dir: &Path,
    names: &[String],
    arguments: &[&str],
) -> anyhow::Result<NamedTempFile> {
    let contents = Contents::find()?;
    let failed = || format!("failed to write the image to {}", dir.display());
    let file = NamedTempFile::with_prefix_in(".pintle-image", dir).with_context(failed)?;
    // It draws on stderr, and only if that is a terminal.
    let spinner = ProgressBar::new_spinner().with_message("Building the image");
    spinner.enable_steady_tick(Duration::from_millis(100));
    let written = oci::write(&contents, names, arguments, BufWriter::new(file.as_file()));
    spinner.finish_and_clear();
    written.with_context(failed)?;
    Ok(file)
}
