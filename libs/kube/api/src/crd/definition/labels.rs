//! DNS name checks with the messages of CRD validation.

use crate::validate::name;

/// The error message if `value` is not an RFC 1035 label.
pub(in crate::crd) fn label_1035(value: &str) -> Option<String> {
    let problems = name::label_1035(value);
    (!problems.is_empty()).then(|| problems.join(","))
}
