//! `cargo xtask kinds`: the tables of Kubernetes' built-in kinds and Gateway API's CRDs, distilled from upstream's Go
//! modules. Not part of the gate: they change only with upstream's versions.

mod crds;

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, ensure};
use serde::Deserialize;

/// Its published OpenAPI and discovery documents are read; the Go types come by `xtask/kinds/go.mod`.
const KUBERNETES: &str = "k8s.io/kubernetes@v1.37.2";

const GENERATED: [(&str, &str); 3] = [
    ("types", "libs/kube/api/src/schema/v1_37.txt"),
    ("names", "libs/kube/api/src/wire/names.txt"),
    ("resources", "libs/kube/api/src/schema/resources.txt"),
];

const CRDS: &str = "node/gateway/src/crds.json";

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Module {
    dir: String,
}

/// Generates the files.
pub(crate) fn run(workspace: &Path) -> anyhow::Result<()> {
    let peer = workspace.join("tests/support/peers/gateway");
    let downloaded = go(
        &peer,
        &["mod", "download", "-json", "sigs.k8s.io/gateway-api"],
    )?;
    let module: Module =
        serde_json::from_slice(&downloaded).context("failed to read go's output")?;
    let crds = crds::distill(&Path::new(&module.dir).join("config/crd"))?;
    fs::write(workspace.join(CRDS), crds).with_context(|| format!("failed to write {CRDS}"))?;

    let program = workspace.join("xtask/kinds");
    let downloaded = go(&program, &["mod", "download", "-json", KUBERNETES])?;
    let module: Module = serde_json::from_slice(&downloaded).context("read what go downloaded")?;
    for (what, file) in GENERATED {
        let table = go(&program, &["run", ".", &module.dir, what])?;
        let path = workspace.join(file);
        fs::write(&path, table).with_context(|| format!("write {}", path.display()))?;
    }
    Ok(())
}

fn go(dir: &Path, arguments: &[&str]) -> anyhow::Result<Vec<u8>> {
    let output = Command::new("go")
        .args(arguments)
        .current_dir(dir)
        .output()
        .context("start go")?;
    let error = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "go {arguments:?} failed: {error}");
    Ok(output.stdout)
}
