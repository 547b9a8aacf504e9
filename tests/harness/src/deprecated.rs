//! Deprecated aliases of released names.

pub(crate) mod in_root {
    /// Renamed to [`crate::fuzz_decoder`].
    #[deprecated(note = "renamed to `fuzz_decoder`")]
    pub fn nearly(seeds: &[Vec<u8>], decode: impl FnMut(&[u8])) {
        crate::fuzz_decoder(seeds, decode);
    }
}

pub(crate) mod in_netns {
    use std::process::Command;

    use crate::Error;

    /// Renamed to [`crate::netns::isolate`].
    #[deprecated(note = "renamed to `isolate`")]
    pub fn alone(test: &str) -> Result<bool, Error> {
        crate::netns::isolate(test)
    }

    /// Renamed to [`crate::netns::is_isolated`].
    #[deprecated(note = "renamed to `is_isolated`")]
    #[must_use]
    pub fn is_alone() -> bool {
        crate::netns::is_isolated()
    }

    /// Renamed to [`crate::netns::reexec`].
    #[deprecated(note = "renamed to `reexec`")]
    pub fn again() -> Result<Command, Error> {
        crate::netns::reexec()
    }
}
