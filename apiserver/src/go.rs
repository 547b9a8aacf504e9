//! Parsing of Go-style duration flags, such as `1h30m`.

pub use gocompat::duration::parse_non_negative as duration;
