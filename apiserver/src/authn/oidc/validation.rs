//! Validation of a JWT authenticator's `issuer`. The messages match Kubernetes.

use api::status::field::{Error, Path};
use http::Uri;

use crate::authn::config::{Issuer, JwtAuthenticator};

/// Validates an issuer, also against the `earlier` authenticators and the `reserved` issuer URLs.
pub(super) fn issuer(
    issuer: &Issuer,
    earlier: &[JwtAuthenticator],
    reserved: &[String],
    path: &Path<'_>,
    errors: &mut Vec<Error>,
) {
    let (at, text) = (path.child("url"), issuer.url.as_str());
    match text {
        "" => errors.push(Error::required(&at, "")),
        _ => url(text, &at, errors),
    }
    if reserved.contains(&issuer.url) {
        let detail = format!(
            "URL must not overlap with disallowed issuers: [{}]",
            reserved.join(" ")
        );
        errors.push(Error::invalid(&at, text, detail));
    }
    if earlier.iter().any(|other| other.issuer.url == text) {
        errors.push(Error::duplicate(&at, text));
    }
    let (at, text) = (path.child("discoveryURL"), issuer.discovery_url.as_str());
    if !text.is_empty() {
        if text.trim_end_matches('/') == issuer.url.trim_end_matches('/') {
            errors.push(Error::invalid(
                &at,
                text,
                "discoveryURL must be different from URL",
            ));
        }
        url(text, &at, errors);
        if earlier
            .iter()
            .any(|other| other.issuer.discovery_url == text)
        {
            errors.push(Error::duplicate(&at, text));
        }
    }
    audiences(issuer, path, errors);
    if !issuer.egress_selector_type.is_empty() {
        errors.push(Error::forbidden(
            &path.child("egressSelectorType"),
            "egress selectors are not supported",
        ));
    }
}

fn url(text: &str, path: &Path<'_>, errors: &mut Vec<Error>) {
    let detail = match text.parse::<Uri>() {
        Ok(uri) if uri.scheme_str() != Some("https") => "URL scheme must be https".to_owned(),
        Ok(uri)
            if uri
                .authority()
                .is_some_and(|authority| authority.as_str().contains('@')) =>
        {
            "URL must not contain a username or password".to_owned()
        }
        Ok(uri) if uri.query().is_some() => "URL must not contain a query".to_owned(),
        Ok(_) if text.contains('#') => "URL must not contain a fragment".to_owned(),
        Ok(_) => return,
        Err(error) => error.to_string(),
    };
    errors.push(Error::invalid(path, text, detail));
}

fn audiences(issuer: &Issuer, path: &Path<'_>, errors: &mut Vec<Error>) {
    let (at, all) = (path.child("audiences"), &issuer.audiences);
    for (index, audience) in all.iter().enumerate() {
        if audience.is_empty() {
            errors.push(Error::required(&at.index(index), ""));
        } else if all[..index].contains(audience) {
            errors.push(Error::duplicate(&at.index(index), audience.as_str()));
        }
    }
    let policy = issuer.audience_match_policy.as_str();
    let detail = match (all.len(), policy) {
        (0, _) => {
            return errors.push(Error::required(
                &at,
                format!("at least one {at} is required"),
            ));
        }
        (_, "MatchAny") | (1, "") => return,
        (1, _) => "audienceMatchPolicy must be empty or MatchAny for single audience",
        _ => "audienceMatchPolicy must be MatchAny for multiple audiences",
    };
    errors.push(Error::invalid(
        &path.child("audienceMatchPolicy"),
        policy,
        detail,
    ));
}
