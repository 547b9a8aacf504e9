//! DNS name checks with the messages of CRD validation.

use crate::validate::name;

/// The error message if `value` is not an RFC 1035 label.
pub(in crate::crd) fn label_1035(value: &str) -> Option<String> {
    let wrong = name::label_1035(value);
    (!wrong.is_empty()).then(|| wrong.join(","))
}
