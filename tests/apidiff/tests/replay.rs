//! The gate's part of the differential test: a few seeds, against recorded responses of the real server.

use std::path::Path;

#[tokio::test]
async fn responses_match_the_recording() -> anyhow::Result<()> {
    let recording = Path::new(env!("CARGO_MANIFEST_DIR")).join("recording");
    let differences = apidiff::replay(&harness::binary("pintle")?, &recording).await?;
    assert!(
        differences.is_empty(),
        "{}\n\n`cargo xtask test apidiff` shows the real server's responses",
        differences.join("\n\n")
    );
    Ok(())
}
