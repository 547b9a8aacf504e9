//! Parsers for flag and query values in Go's formats.

pub use gocompat::duration::parse_non_negative as duration;
