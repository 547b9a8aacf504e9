use p521::FieldBytes;
use rustls::sign::SigningKey as _;

use super::*;

/// Test vector of RFC 6979, A.2.7: the public key, and signatures of "sample".
const PUBLIC: &str = "0401894550D0785932E00EAA23B694F213F8C3121F86DC97A04E5A7167DB4E5BCD371123D46E45DB6B5D5370A7F20FB633155D38FFA16D2BD761DCAC474B9A2F5023A400493101C962CD4D2FDDF782285E64584139C2F91B47F87FF82354D6630F746A28A0DB25741B5B34A828008B22ACC23F924FAAFBD4D33F81EA66956DFEAA2BFDFCF5";
const SHA256_R: &str = "01511BB4D675114FE266FC4372B87682BAECC01D3CC62CF2303C92B3526012659D16876E25C7C1E57648F23B73564D67F61C6F14D527D54972810421E7D87589E1A7";
const SHA256_S: &str = "004A171143A83163D6DF460AAF61522695F207A58B95C0644D87E52AA1A347916E4F7A72930B1BC06DBE22CE3F58264AFD23704CBB63B29B931F7DE6C9D949A7ECFC";

fn bytes(hex: &str) -> Vec<u8> {
    let digits = |at: usize| u8::from_str_radix(&hex[at..at + 2], 16).unwrap();
    (0..hex.len()).step_by(2).map(digits).collect()
}

#[test]
fn signatures_verify_only_with_their_digest() {
    let [r, s] = [SHA256_R, SHA256_S].map(|hex| FieldBytes::clone_from_slice(&bytes(hex)));
    let signature = Signature::from_scalars(r, s).unwrap().to_der();
    let public = bytes(PUBLIC);
    let check = |algorithm: &Verification, message: &[u8]| {
        algorithm.verify_signature(&public, message, signature.as_bytes())
    };
    assert!(check(&SHA256, b"sample").is_ok());
    assert!(check(&SHA256, b"simple").is_err());
    assert!(check(&SHA512, b"sample").is_err() && check(&SHA384, b"sample").is_err());
}

#[test]
fn a_signature_verifies_with_its_key() {
    let mut secret = [7; 66];
    secret[0] = 0;
    let key = SigningKey::from_slice(&secret).unwrap();
    let public = VerifyingKey::from(&key).to_encoded_point(false);
    let key = Key(Arc::new(key));
    let offered = [
        SignatureScheme::ED25519,
        SignatureScheme::ECDSA_NISTP521_SHA512,
    ];
    assert!(key.choose_scheme(&offered[..1]).is_none());
    let signature = key.choose_scheme(&offered).unwrap().sign(b"text").unwrap();
    let check = |text: &[u8]| SHA512.verify_signature(public.as_bytes(), text, &signature);
    assert!(check(b"text").is_ok() && check(b"test").is_err());
}
