//! What a task needs of the machine, and does not install by itself.

use std::env;
use std::path::Path;

use which::which;

/// Fails unless the machine meets all needs of a task, and names those that it does not.
pub(crate) fn require(task: &str, needs: &[&str]) -> anyhow::Result<()> {
    let unmet: Vec<String> = needs.iter().copied().filter_map(missing).collect();
    anyhow::ensure!(unmet.is_empty(), "{task} needs {}", unmet.join(", "));
    Ok(())
}

/// Describes the need if this machine does not meet it. A need is `root`, `x86-64`, a `$VARIABLE` that names a path,
/// or a program. Tests look for one such as `kubectl.1.27` beside the real `kubectl`.
pub(crate) fn missing(need: &str) -> Option<String> {
    if let Some(variable) = need.strip_prefix('$') {
        let exists = env::var_os(variable).is_some_and(|path| Path::new(&path).exists());
        return (!exists).then(|| format!("an existing path in {variable}"));
    }
    match need {
        "root" => (!rustix::process::geteuid().is_root()).then(|| need.to_owned()),
        "x86-64" => (env::consts::ARCH != "x86_64").then(|| "an x86-64 machine".to_owned()),
        _ if need.starts_with("kubectl.") => {
            let kubectl = which("kubectl")
                .ok()
                .and_then(|link| link.canonicalize().ok());
            let exists = kubectl.is_some_and(|file| file.with_file_name(need).is_file());
            (!exists).then(|| format!("{need} beside kubectl"))
        }
        program => which(program)
            .is_err()
            .then(|| format!("{program} on PATH")),
    }
}
