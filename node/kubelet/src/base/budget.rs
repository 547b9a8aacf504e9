//! Limits on what a pod's spec expands to, since a small one can name the same large value many times
//! (docs/reference/request-limits.md).

const MIB: usize = 1 << 20;

/// The bytes that may still be produced.
#[derive(Debug)]
pub(crate) struct Budget {
    left: usize,
    exceeded: Exceeded,
}

/// A limit is exceeded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{subject} exceed the limit of {mebibytes} MiB")]
pub(crate) struct Exceeded {
    subject: &'static str,
    mebibytes: usize,
}

impl Budget {
    /// More than execve(2) takes, whatever the stack limit.
    pub(crate) fn for_variables() -> Self {
        Self::new("the container's environment variables", 8)
    }

    pub(crate) fn for_arguments() -> Self {
        Self::new("the container's command and arguments", 8)
    }

    pub(crate) fn for_sub_path() -> Self {
        Self::new("the variables in subPathExpr", 1)
    }

    pub(crate) fn for_files() -> Self {
        Self::new(
            "the files of the pod's ConfigMap, Secret, Downward API and projected volumes",
            64,
        )
    }

    pub(crate) fn spend(&mut self, bytes: usize) -> Result<(), Exceeded> {
        self.left = self.left.checked_sub(bytes).ok_or(self.exceeded)?;
        Ok(())
    }

    fn new(subject: &'static str, mebibytes: usize) -> Self {
        Self {
            left: mebibytes * MIB,
            exceeded: Exceeded { subject, mebibytes },
        }
    }
}
