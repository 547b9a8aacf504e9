# Written by `cargo xtask qualify`; see docs/contribute/releasing.md.
