//! Validation of `appArmorProfile` fields.

use serde_json::Value;

use crate::status::field::{Error, Path};
use crate::unstructured::{is_set, text};

/// `PATH_MAX` without the terminating NUL.
const PATH_BYTES_MAX: usize = 4095;

pub(super) fn check(profile: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    if !is_set(profile) {
        return;
    }
    let (file, at) = (
        profile["localhostProfile"].as_str(),
        path.child("localhostProfile"),
    );
    let kinds = ["Localhost", "RuntimeDefault", "Unconfined"];
    match text(&profile["type"]) {
        "Localhost" => {
            let missing = "must be set when AppArmor type is Localhost";
            let file = file.unwrap_or_default();
            if file.is_empty() {
                errors.push(Error::required(&at, missing));
            } else if file.trim() != file {
                errors.push(Error::invalid(
                    &at,
                    file,
                    "must not be padded with whitespace",
                ));
            }
            if file.len() > PATH_BYTES_MAX {
                errors.push(Error::too_long(&at, PATH_BYTES_MAX));
            }
        }
        "RuntimeDefault" | "Unconfined" => errors.extend(file.map(|file| {
            let detail = "can only be set when AppArmor type is Localhost";
            Error::invalid(&at, file, detail)
        })),
        "" => {
            let detail = "type is required when appArmorProfile is set";
            errors.push(Error::required(&path.child("type"), detail));
        }
        other => errors.push(Error::not_supported(&path.child("type"), other, kinds)),
    }
}
