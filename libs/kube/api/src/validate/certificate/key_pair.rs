//! The warning about a TLS Secret whose certificate or key is malformed, with the messages of Go's `tls.X509KeyPair`.

use super::x509;
use crate::pem;

const PRIVATE_KEY: &str = "PRIVATE KEY";

/// Takes the base64 values of `tls.crt` and `tls.key`. Whether the key is that of the certificate is not checked.
pub(in crate::validate) fn warning(certificate: &str, key: &str) -> Option<String> {
    let (chain, keys) = (pem::blocks_of_bytes(certificate), pem::blocks_of_bytes(key));
    let skipped = |expected: &str, input: &str, blocks: &[pem::Block]| {
        let labels = Vec::from_iter(blocks.iter().map(|block| &*block.label)).join(" ");
        format!(
            "tls: failed to find {expected} in {input} input after skipping PEM blocks of the following types: [{labels}]"
        )
    };
    let Some(leaf) = chain.iter().find(|block| block.label == pem::CERTIFICATE) else {
        return Some(match &chain[..] {
            [] => "tls: failed to find any PEM data in certificate input".to_owned(),
            [only] if only.label.ends_with(PRIVATE_KEY) => {
                "tls: failed to find certificate PEM data in certificate input, but did find a private key; PEM \
                 inputs may have been switched"
                    .to_owned()
            }
            all => skipped("\"CERTIFICATE\" PEM block", "certificate", all),
        });
    };
    match &keys[..] {
        all if all.iter().any(|block| block.label.ends_with(PRIVATE_KEY)) => {
            x509::certificate(&leaf.der)
                .is_none()
                .then(|| x509::MALFORMED.to_owned())
        }
        [] => Some("tls: failed to find any PEM data in key input".to_owned()),
        [only] if only.label == pem::CERTIFICATE => Some(
            "tls: found a certificate rather than a key in the PEM for the private key".to_owned(),
        ),
        all => Some(skipped(
            "PEM block with type ending in \"PRIVATE KEY\"",
            "key",
            all,
        )),
    }
}
