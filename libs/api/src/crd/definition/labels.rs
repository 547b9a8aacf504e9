//! DNS name checks with the messages of CRD validation.

use crate::validate::name;

/// What is wrong with a label by RFC 1035; nothing if it is one.
pub(in crate::crd) fn label_1035(value: &str) -> Option<String> {
    let wrong = name::label_1035(value);
    (!wrong.is_empty()).then(|| wrong.join(","))
}
