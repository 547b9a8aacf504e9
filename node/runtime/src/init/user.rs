//! UID and GID resolution from the container's own `/etc/passwd` and `/etc/group`.

use crate::id::{Kind, OutOfRange};
use crate::spec::{Identity, User};

/// Why a process has no identity. The texts for unknown names are runc's.
#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("unable to find user {0}: no matching entries in passwd file")]
    UnknownUser(String),
    #[error("unable to find group {0}: no matching entries in group file")]
    UnknownGroup(String),
    #[error(transparent)]
    OutOfRange(#[from] OutOfRange),
}

/// An ID in one of the files. One out of range is an error only for the process that would get it.
type Id = Result<u32, OutOfRange>;

struct Entry<'a> {
    name: &'a str,
    uid: Id,
    gid: Id,
    home: &'a str,
}

/// Resolves a process's user and groups. `passwd` and `group` are the files' contents; numeric IDs need no entry.
///
/// # Errors
///
/// If a name is in neither of them, or one of the process's IDs is out of range.
pub(super) fn resolve(user: &User, passwd: &str, group: &str) -> Result<Identity, Error> {
    let (name, group_name) = match user.name.split_once(':') {
        Some((name, group)) => (name, Some(group).filter(|group| !group.is_empty())),
        None => (user.name.as_str(), None),
    };
    let name = if name.is_empty() { "0" } else { name };
    let number = Kind::User.parse(name).transpose()?;
    let entry = entries(passwd).find(|entry| match number {
        Some(uid) => entry.uid == Ok(uid),
        None => entry.name == name,
    });
    let (login, uid, own_gid, home) = match (entry, number) {
        (Some(entry), _) => (Some(entry.name), entry.uid?, entry.gid, entry.home),
        (None, Some(uid)) => (None, uid, Ok(0), "/"),
        (None, None) => return Err(Error::UnknownUser(name.to_owned())),
    };
    let gid = match group_name {
        None => own_gid?,
        Some(wanted) => {
            let listed = || groups(group).find(|(name, ..)| *name == wanted);
            let gid = Kind::Group.parse(wanted).or_else(|| Some(listed()?.1));
            gid.ok_or_else(|| Error::UnknownGroup(wanted.to_owned()))??
        }
    };
    let mut all = vec![gid];
    if let Some(login) = login.filter(|_| user.merge) {
        for (_, gid, members) in groups(group) {
            if members.split(',').any(|member| member == login) {
                all.push(gid?);
            }
        }
    }
    for gid in &user.supplemental {
        all.push(Kind::Group.check((*gid).into())?);
    }
    let mut seen = std::collections::BTreeSet::new();
    all.retain(|gid| seen.insert(*gid));
    Ok(Identity {
        uid,
        gid,
        groups: all,
        home: home.to_owned(),
    })
}

fn entries(passwd: &str) -> impl Iterator<Item = Entry<'_>> {
    passwd.lines().filter_map(|line| {
        let mut fields = line.trim().split(':');
        let name = fields.next()?;
        let uid = Kind::User.parse(fields.nth(1)?)?;
        let gid = Kind::Group.parse(fields.next()?)?;
        let home = fields.nth(1).filter(|home| !home.is_empty());
        Some(Entry {
            name,
            uid,
            gid,
            home: home.unwrap_or("/"),
        })
    })
}

fn groups(group: &str) -> impl Iterator<Item = (&str, Id, &str)> {
    group.lines().filter_map(|line| {
        let mut fields = line.trim().split(':');
        let name = fields.next()?;
        let gid = Kind::Group.parse(fields.nth(1)?)?;
        Some((name, gid, fields.next().unwrap_or_default()))
    })
}

#[cfg(test)]
mod tests;
