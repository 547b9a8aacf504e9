//! The cluster's files, encrypted for a server token: `nonce | AES-256-GCM of their JSON`, bound to the token's ID.

use anyhow::{Context, anyhow};
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};

use super::format::Token;
use crate::state::data_dir::cluster_files::ClusterFiles;

pub(crate) fn seal(token: &Token, files: &ClusterFiles) -> anyhow::Result<Vec<u8>> {
    let (nonce, mut bytes): ([u8; NONCE_LEN], _) = (rand::random(), serde_json::to_vec(files)?);
    let once = Nonce::assume_unique_for_key(nonce);
    key(token)?
        .seal_in_place_append_tag(once, Aad::from(&token.id), &mut bytes)
        .map_err(|_| anyhow!("failed to encrypt the cluster's files"))?;
    Ok([&nonce[..], &bytes].concat())
}

pub(crate) fn open(token: &Token, sealed: &[u8]) -> anyhow::Result<ClusterFiles> {
    let damaged = || anyhow!("failed to decrypt the cluster's files: create a new token");
    let (nonce, bytes) = sealed.split_first_chunk().ok_or_else(damaged)?;
    let (once, mut bytes) = (Nonce::assume_unique_for_key(*nonce), bytes.to_vec());
    let plain = key(token)?.open_in_place(once, Aad::from(&token.id), &mut bytes);
    // A parser's error could quote a key.
    let files: ClusterFiles =
        serde_json::from_slice(plain.map_err(|_| damaged())?).map_err(|_| damaged())?;
    files.check()?;
    Ok(files)
}

fn key(token: &Token) -> anyhow::Result<LessSafeKey> {
    let key = token.key.context("this is not a server token")?;
    let key = UnboundKey::new(&AES_256_GCM, &key).map_err(|_| anyhow!("invalid key"))?;
    Ok(LessSafeKey::new(key))
}
