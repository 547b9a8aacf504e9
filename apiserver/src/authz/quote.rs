//! Go's `%q` formatting of string lists, used in authorization error messages.

#[cfg(test)]
mod tests;

pub(crate) use api::status::text::quote as quoted;

pub(crate) use crate::user::quoted_list;
