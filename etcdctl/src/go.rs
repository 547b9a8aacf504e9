//! Go standard library text formats that etcdctl's output and error messages use.
//!
//! They follow the Go documentation of `strconv`, `fmt` and `time`; scripts parse them.

pub(crate) mod bytes;

#[cfg(test)]
mod tests;
