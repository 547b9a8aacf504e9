//! The backup and the restore of a node's imported images. Layers never change, so nothing is paused.

use std::os::unix::ffi::OsStrExt as _;
use std::path::PathBuf;

use anyhow::Context as _;
use runtime::image::backup::{Imported, adopt};

use super::repository::{Pass, Repository};
use super::{Agent, Session, blocking, create_dir};
use crate::operations::volume_backup::order::{SaveTask, Saved};

/// Whether the node has imported images.
pub(super) async fn exist(agent: &Agent) -> anyhow::Result<bool> {
    let Some(root) = agent.images.clone() else {
        return Ok(false);
    };
    blocking(move || Ok(!Imported::open(&root)?.is_empty())).await
}

pub(super) async fn save(
    session: &Session<'_>,
    position: usize,
    task: &SaveTask,
) -> anyhow::Result<Saved> {
    let root = root(session)?;
    let list = session.agent.work_dir.join("images");
    let (store, file) = (root.clone(), list.clone());
    let _imported = blocking(move || {
        let imported = Imported::open(&store)?;
        let files = imported.files()?;
        let names = Vec::from_iter(
            files
                .iter()
                .flat_map(|it| [it.as_os_str().as_bytes(), b"\0"]),
        );
        std::fs::write(&file, names.concat())
            .with_context(|| format!("failed to write {}", file.display()))?;
        Ok(imported)
    })
    .await?;
    let repository = Repository::open(session, position, &root, None).await?;
    let targets = ["--files-from-raw", &list.to_string_lossy()];
    let pass = Pass {
        targets: &targets,
        tags: &task.tags,
        parent: task.parent.as_ref(),
        synced: 0,
        gate: None,
        is_live: false,
    };
    let pass = session.while_connected(repository.pass(pass)).await?;
    repository.commit(&pass.id).await?;
    Ok(Saved {
        id: pass.id,
        paused_millis: 0,
    })
}

/// Adds the images of a backup to those that the node has.
pub(super) async fn restore(session: &Session<'_>, id: &str) -> anyhow::Result<()> {
    let root = root(session)?;
    let staged = root.join("restoring");
    let remove = |path: PathBuf| blocking(move || Ok(sys::fs::remove_tree(&path)?));
    remove(staged.clone()).await?;
    let adopted = async {
        create_dir(&staged)?;
        super::restore::unpack(session, id, &staged, &[]).await?;
        let source = staged.clone();
        blocking(move || Ok(adopt(&root, &source)?)).await
    };
    let adopted = adopted.await;
    adopted.and(remove(staged).await)
}

fn root(session: &Session<'_>) -> anyhow::Result<PathBuf> {
    session
        .agent
        .images
        .clone()
        .context("the node does not use the built-in container runtime")
}
