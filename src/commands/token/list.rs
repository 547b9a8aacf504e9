//! `pintle token list`.

use std::io::{self, Write};

use anyhow::Context;
use credentials::bootstrap::{SECRET_TYPE, expiration};
use credentials::secret_data;
use jiff::Timestamp;
use kube::Client;
use reconcile::call;
use serde::Serialize;

use crate::host::table;
use crate::operations::join_token::format::Role;
use crate::operations::join_token::objects::{self, ONE_TIME, SECRETS, USED_BY, annotation};

/// What may be shown of a token.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Entry {
    id: String,
    role: Role,
    expires: Option<String>,
    one_time: bool,
    used_by: Option<String>,
    description: String,
}

/// The unexpired join tokens, by ID. Bootstrap tokens of other origins are left out.
pub(super) async fn read(client: &Client) -> anyhow::Result<Vec<Entry>> {
    let secrets = call::list(
        client,
        &format!("{SECRETS}?fieldSelector=type%3D{SECRET_TYPE}"),
    )
    .await;
    let mut entries = Vec::new();
    for secret in secrets.context("failed to list the tokens")? {
        let groups = secret_data(&secret, "auth-extra-groups");
        let mut roles = [Role::Node, Role::Server].into_iter();
        let Some(role) = roles.find(|role| objects::group(*role) == groups) else {
            continue;
        };
        let (id, expires) = (secret_data(&secret, "token-id"), expiration(&secret));
        if expires.is_some_and(|expires| expires < Timestamp::now()) {
            continue;
        }
        let one_time = annotation(&secret, ONE_TIME).is_some();
        let mut used_by = annotation(&secret, USED_BY).map(str::to_owned);
        if one_time && role == Role::Server {
            used_by = match call::get(client, &objects::files_path(&id)).await {
                Err(error) if error.is_not_found() => None,
                files => annotation(&files?, USED_BY).map(str::to_owned),
            };
        }
        entries.push(Entry {
            id,
            role,
            expires: expires.map(|expires| expires.to_string()),
            one_time,
            used_by,
            description: secret_data(&secret, "description"),
        });
    }
    Ok(entries)
}

pub(super) fn write_table(entries: &[Entry], out: &mut dyn Write) -> io::Result<()> {
    let rows = entries.iter().map(|entry| {
        let uses = match (&entry.used_by, entry.one_time) {
            (Some(name), _) => format!("used by {name}"),
            (None, true) => "one".to_owned(),
            (None, false) => "unlimited".to_owned(),
        };
        [
            entry.id.clone(),
            entry.role.name().to_owned(),
            entry.expires.as_deref().unwrap_or("never").to_owned(),
            uses,
            entry.description.replace(char::is_control, " "),
        ]
    });
    table::write(out, ["ID", "ROLE", "EXPIRES", "USES", "DESCRIPTION"], rows)
}
