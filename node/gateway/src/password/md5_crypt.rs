//! MD5-crypt, which is htpasswd's default under the prefix `$apr1$`. RustCrypto has no crate for it, and `pwhash` lacks
//! that prefix.

use md5::{Digest as _, Md5};

const ROUNDS: usize = 1000;
const ALPHABET: &[u8; 64] = b"./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
/// The bytes of the digest, from the least significant one of the number that is written in base 64.
const ORDER: [usize; 16] = [12, 6, 0, 13, 7, 1, 14, 8, 2, 15, 9, 3, 5, 10, 4, 11];

pub(super) fn hash(prefix: &str, salt: &str, password: &[u8]) -> String {
    let md5 = |parts: &[&[u8]]| -> [u8; 16] { Md5::digest(parts.concat()).into() };
    let filler = md5(&[password, salt.as_bytes(), password])
        .into_iter()
        .cycle()
        .take(password.len());
    let halves =
        std::iter::successors(Some(password.len()), |it| Some(it / 2)).take_while(|it| *it > 0);
    let tail: Vec<u8> = filler
        .chain(halves.map(|it| [password[0], 0][it % 2]))
        .collect();
    let first = md5(&[password, prefix.as_bytes(), salt.as_bytes(), &tail]);
    let digest = (0..ROUNDS).fold(first, |digest, round| {
        let ends = [&digest[..], password];
        let [salt, middle] =
            [(3, salt.as_bytes()), (7, password)].map(|(period, part)| match round % period {
                0 => &[][..],
                _ => part,
            });
        md5(&[ends[round % 2], salt, middle, ends[1 - round % 2]])
    });
    let number = u128::from_le_bytes(ORDER.map(|it| digest[it]));
    let digits = (0..u128::BITS)
        .step_by(6)
        .map(|shift| char::from(ALPHABET[(number >> shift) as usize % 64]));
    format!("{prefix}{salt}${}", String::from_iter(digits))
}
