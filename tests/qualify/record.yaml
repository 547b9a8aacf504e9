# Written by `cargo xtask qualify`; see docs/releasing.md.
