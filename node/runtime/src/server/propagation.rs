//! Checks that the sources of a container's mounts can propagate as requested.

use super::Error;
use crate::spec::{Propagation, Source, Spec};

/// Propagation needs a source on a shared mount; a slave mount is enough for `HostToContainer`.
///
/// # Errors
///
/// For `Bidirectional`, since a storage driver's mounts would silently stay inside its container. `HostToContainer`
/// only logs: monitoring agents request it for `/`, and work without it.
pub(super) fn check(container: &str, spec: &Spec) -> Result<(), Error> {
    for mount in &spec.mounts {
        if let Source::Host {
            path, propagation, ..
        } = &mount.source
            && *propagation != Propagation::Private
            && let Ok(source) = sys::mount::containing(path)
            && !source.is_shared
        {
            let (point, word) = (source.point.display(), osutil::shell::path(&source.point));
            let problem = format!(
                "path {path:?} is mounted on \"{point}\" but it is not a shared mount: run `mount --make-rshared {word}` on the node"
            );
            if *propagation == Propagation::Bidirectional {
                return Err(Error::failed(problem));
            }
            if !source.is_slave {
                tracing::warn!(container, "mount propagation has no effect: {problem}");
            }
        }
    }
    Ok(())
}
