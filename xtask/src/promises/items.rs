//! The public items of the libraries, under every path by which another crate can name them.
//!
//! An alias has the members of its type, so an item can move or be renamed as long as its old path still leads to it.

mod collect;
mod index;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

pub(super) use self::index::Index;
use self::index::{Id, Kind, Member, Namespace, Resolved};
use super::list::Offered;

/// An item under one of its public paths.
struct Export {
    module: String,
    name: String,
    item: Resolved,
    is_hidden: bool,
}

/// Lists what the crates of the index offer.
pub(super) fn list(index: &Index, offered: &mut Offered) -> anyhow::Result<()> {
    let mut exports = Vec::new();
    for (name, &root) in &index.crates {
        exports.push(Export {
            module: String::new(),
            name: name.clone(),
            item: Resolved::Local(root),
            is_hidden: false,
        });
        exports.extend(exports_below(index, name, root, &[])?);
    }
    let implemented = implemented(index, &exports);
    for Export {
        module,
        name,
        item,
        is_hidden,
    } in &exports
    {
        let mut add = |owner: &str, member: &str, is_hidden_member: bool| {
            if *is_hidden || is_hidden_member {
                offered.add_hidden(owner, member);
            } else {
                offered.add(owner, member);
            }
        };
        let Resolved::Local(id) = *item else {
            add(module, name, false);
            continue;
        };
        match index.definitions[id].kind {
            Kind::Function => add(module, &format!("{name}()"), false),
            Kind::Constant => add(module, name, false),
            Kind::Module | Kind::Type | Kind::Alias(_) => {
                let path = format!("{module}::{name}");
                let path = path.trim_start_matches(':');
                add(path, "", false);
                let id = index.behind_aliases(id);
                let declared = index.definitions[id].members.iter();
                for member in declared.chain(implemented.get(&id).into_iter().flatten()) {
                    add(path, &member.name, member.is_hidden);
                }
            }
        }
    }
    Ok(())
}

/// `outer` are the modules on the way to this one, which it may re-export.
fn exports_below(
    index: &Index,
    path: &str,
    module: Id,
    outer: &[Id],
) -> anyhow::Result<Vec<Export>> {
    let outer = [outer, &[module]].concat();
    let mut exports = Vec::new();
    for name in index.public_names(module, &[])? {
        for namespace in [Namespace::Types, Namespace::Values] {
            let found = index.lookup(module, name, namespace, &mut Vec::new());
            let Some(found) = found.filter(|it| it.access.is_public) else {
                continue;
            };
            if let Resolved::Local(id) = found.item
                && matches!(index.definitions[id].kind, Kind::Module)
                && !outer.contains(&id)
            {
                for mut export in exports_below(index, &format!("{path}::{name}"), id, &outer)? {
                    export.is_hidden |= found.access.is_hidden;
                    exports.push(export);
                }
            }
            exports.push(Export {
                module: path.to_owned(),
                name: name.to_owned(),
                item: found.item,
                is_hidden: found.access.is_hidden,
            });
        }
    }
    Ok(exports)
}

/// The members that `impl` blocks give to each type. A trait of the workspace counts under its public names, if any.
fn implemented(index: &Index, exports: &[Export]) -> BTreeMap<Id, Vec<Member>> {
    let mut types: BTreeMap<Id, Vec<Member>> = BTreeMap::new();
    for block in &index.impls {
        let Some(id) = index.local_type(block.module, &block.self_type) else {
            continue;
        };
        let members = types.entry(index.behind_aliases(id)).or_default();
        members.extend(block.members.iter().cloned());
        let Some(path) = &block.trait_path else {
            continue;
        };
        let member = |name: &str, is_hidden| Member {
            name: format!("+{name}"),
            is_hidden: block.is_hidden || is_hidden,
        };
        if let Some(id) = index.local_type(block.module, path) {
            let names = exports.iter().filter(|it| it.item == Resolved::Local(id));
            members.extend(names.map(|it| member(&it.name, it.is_hidden)));
        } else {
            // No caller can name `Drop::drop`.
            let name = path.last().filter(|name| *name != "Drop");
            members.extend(name.map(|name| member(name, false)));
        }
    }
    types
}
