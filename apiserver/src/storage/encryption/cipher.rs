//! The ciphers of encryption at rest. Each ciphertext begins with its random IV or nonce.

use aes::cipher::block_padding::Pkcs7;
use aes::cipher::{BlockCipher, BlockDecryptMut, BlockEncryptMut, KeyInit, KeyIvInit as _};
use aes::{Aes128, Aes192, Aes256};
use aes_gcm::aead::consts::U12;
use aes_gcm::aead::{Aead, Nonce, Payload};
use aes_gcm::{Aes128Gcm, Aes256Gcm, AesGcm};
use crypto_secretbox::XSalsa20Poly1305;
use rand::RngCore as _;

const AES_BLOCK: usize = 16;
const TOO_SHORT: &str = "the stored data was shorter than the required size";
const INVALID_KEY: &str = "invalid key size";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cipher {
    AesCbc,
    AesGcm,
    Secretbox,
}

impl Cipher {
    /// The name in the configuration file and in the stored prefix.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::AesCbc => "aescbc",
            Self::AesGcm => "aesgcm",
            Self::Secretbox => "secretbox",
        }
    }

    pub(super) fn key_sizes(self) -> &'static [usize] {
        match self {
            Self::AesCbc | Self::AesGcm => &[16, 24, 32],
            Self::Secretbox => &[32],
        }
    }

    /// Encrypts `plain`. Only AES-GCM authenticates `context`.
    pub(super) fn encrypt(
        self,
        key: &[u8],
        context: &[u8],
        plain: &[u8],
    ) -> Result<Vec<u8>, &'static str> {
        match (self, key.len()) {
            (Self::AesCbc, 16) => cbc_encrypt::<Aes128>(key, plain),
            (Self::AesCbc, 24) => cbc_encrypt::<Aes192>(key, plain),
            (Self::AesCbc, _) => cbc_encrypt::<Aes256>(key, plain),
            (Self::AesGcm, 16) => seal::<Aes128Gcm>(key, context, plain),
            (Self::AesGcm, 24) => seal::<AesGcm<Aes192, U12>>(key, context, plain),
            (Self::AesGcm, _) => seal::<Aes256Gcm>(key, context, plain),
            (Self::Secretbox, _) => seal::<XSalsa20Poly1305>(key, &[], plain),
        }
    }

    /// Decrypts `data`. The errors are those that Kubernetes reports.
    pub(super) fn decrypt(
        self,
        key: &[u8],
        context: &[u8],
        data: &[u8],
    ) -> Result<Vec<u8>, &'static str> {
        const GCM: &str = "cipher: message authentication failed";
        const SECRETBOX: &str = "output array was not large enough for encryption";
        match (self, key.len()) {
            (Self::AesCbc, 16) => cbc_decrypt::<Aes128>(key, data),
            (Self::AesCbc, 24) => cbc_decrypt::<Aes192>(key, data),
            (Self::AesCbc, _) => cbc_decrypt::<Aes256>(key, data),
            (Self::AesGcm, 16) => open::<Aes128Gcm>(key, context, data, GCM),
            (Self::AesGcm, 24) => open::<AesGcm<Aes192, U12>>(key, context, data, GCM),
            (Self::AesGcm, _) => open::<Aes256Gcm>(key, context, data, GCM),
            (Self::Secretbox, _) => open::<XSalsa20Poly1305>(key, &[], data, SECRETBOX),
        }
    }
}

/// Returns bytes from the thread's cryptographically secure generator.
pub(super) fn random<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    rand::rng().fill_bytes(&mut bytes);
    bytes
}

fn cbc_encrypt<C>(key: &[u8], plain: &[u8]) -> Result<Vec<u8>, &'static str>
where
    C: BlockEncryptMut + BlockCipher + KeyInit,
{
    let iv = random::<AES_BLOCK>();
    let cipher = cbc::Encryptor::<C>::new_from_slices(key, &iv).map_err(|_| INVALID_KEY)?;
    let mut out = [&iv[..], plain].concat();
    out.resize((out.len() / AES_BLOCK + 1) * AES_BLOCK, 0);
    cipher
        .encrypt_padded_mut::<Pkcs7>(&mut out[AES_BLOCK..], plain.len())
        .map_err(|_| "no room for padding")?;
    Ok(out)
}

fn cbc_decrypt<C>(key: &[u8], data: &[u8]) -> Result<Vec<u8>, &'static str>
where
    C: BlockDecryptMut + BlockCipher + KeyInit,
{
    let (iv, blocks) = data.split_at_checked(AES_BLOCK).ok_or(TOO_SHORT)?;
    if !blocks.len().is_multiple_of(AES_BLOCK) {
        return Err("the stored data is not a multiple of the block size");
    }
    let cipher = cbc::Decryptor::<C>::new_from_slices(key, iv).map_err(|_| INVALID_KEY)?;
    let mut out = blocks.to_vec();
    let plain = cipher.decrypt_padded_mut::<Pkcs7>(&mut out);
    let length = plain.map_err(|_| "invalid padding on input")?.len();
    out.truncate(length);
    Ok(out)
}

fn seal<A: Aead + KeyInit>(key: &[u8], aad: &[u8], msg: &[u8]) -> Result<Vec<u8>, &'static str> {
    let cipher = A::new_from_slice(key).map_err(|_| INVALID_KEY)?;
    let mut nonce = Nonce::<A>::default();
    rand::rng().fill_bytes(&mut nonce);
    let sealed = cipher.encrypt(&nonce, Payload { msg, aad });
    let sealed = sealed.map_err(|_| "the value is too large to encrypt")?;
    Ok([&nonce[..], &sealed[..]].concat())
}

fn open<A: Aead + KeyInit>(
    key: &[u8],
    aad: &[u8],
    data: &[u8],
    forged: &'static str,
) -> Result<Vec<u8>, &'static str> {
    let cipher = A::new_from_slice(key).map_err(|_| INVALID_KEY)?;
    let mut nonce = Nonce::<A>::default();
    let (head, msg) = data.split_at_checked(nonce.len()).ok_or(TOO_SHORT)?;
    nonce.copy_from_slice(head);
    let plain = cipher.decrypt(&nonce, Payload { msg, aad });
    plain.map_err(|_| forged)
}
