//! UID and GID resolution from the container's own `/etc/passwd` and `/etc/group`.

use crate::spec::{Identity, User};

struct Entry<'a> {
    name: &'a str,
    uid: u32,
    gid: u32,
    home: &'a str,
}

/// As whom a process runs. `passwd` and `group` are the texts of the files; numbers need no entry.
///
/// # Errors
///
/// If a name is in neither of them.
pub(super) fn resolve(user: &User, passwd: &str, group: &str) -> Result<Identity, String> {
    let (name, group_name) = match user.name.split_once(':') {
        Some((name, group)) => (name, Some(group).filter(|group| !group.is_empty())),
        None => (user.name.as_str(), None),
    };
    let name = if name.is_empty() { "0" } else { name };
    let number = name.parse::<u32>().ok();
    let entry = entries(passwd).find(|entry| match number {
        Some(uid) => entry.uid == uid,
        None => entry.name == name,
    });
    let uid = number
        .or(entry.as_ref().map(|entry| entry.uid))
        .ok_or_else(|| format!("unable to find user {name}: no matching entries in passwd file"))?;
    let gid = match group_name {
        None => entry.as_ref().map_or(0, |entry| entry.gid),
        Some(wanted) => match wanted.parse() {
            Ok(gid) => gid,
            Err(_) => groups(group)
                .find(|(name, ..)| *name == wanted)
                .map(|(_, gid, _)| gid)
                .ok_or_else(|| {
                    format!("unable to find group {wanted}: no matching entries in group file")
                })?,
        },
    };
    let mut all = vec![gid];
    if let Some(entry) = entry.as_ref().filter(|_| user.merge) {
        let member = |members: &str| members.split(',').any(|member| member == entry.name);
        all.extend(
            groups(group)
                .filter(|(_, _, members)| member(members))
                .map(|(_, gid, _)| gid),
        );
    }
    all.extend(&user.supplemental);
    let mut seen = std::collections::BTreeSet::new();
    all.retain(|gid| seen.insert(*gid));
    Ok(Identity {
        uid,
        gid,
        groups: all,
        home: entry.map_or("/", |entry| entry.home).to_owned(),
    })
}

fn entries(passwd: &str) -> impl Iterator<Item = Entry<'_>> {
    passwd.lines().filter_map(|line| {
        let mut fields = line.trim().split(':');
        let name = fields.next()?;
        let (uid, gid) = (fields.nth(1)?.parse().ok()?, fields.next()?.parse().ok()?);
        let home = fields.nth(1).filter(|home| !home.is_empty());
        Some(Entry {
            name,
            uid,
            gid,
            home: home.unwrap_or("/"),
        })
    })
}

fn groups(group: &str) -> impl Iterator<Item = (&str, u32, &str)> {
    group.lines().filter_map(|line| {
        let mut fields = line.trim().split(':');
        let name = fields.next()?;
        let gid = fields.nth(1)?.parse().ok()?;
        Some((name, gid, fields.next().unwrap_or_default()))
    })
}

#[cfg(test)]
mod tests;
