//! Fills the index from the items of a crate.

use std::collections::BTreeMap;

use anyhow::{Context as _, ensure};
use proc_macro2::{Delimiter, Group, TokenTree};
use syn::punctuated::Punctuated;
use syn::{Attribute, Field, ImplItem, Item, Token, TraitItem, Type, Visibility};

use super::index::{Access, Binding, Definition, Id, Impl, Index, Kind, Member};
use crate::source::Module;
use crate::source::tokens::{self, is_punct, is_word};

impl Index {
    /// Adds a library.
    pub(crate) fn add_crate(&mut self, name: &str, mut modules: Vec<Module>) -> anyhow::Result<()> {
        let root = self.define(None, Kind::Module, Vec::new());
        self.crates.insert(name.to_owned(), root);
        // A parent comes first, since it declares its children.
        modules.sort_by_key(|module| module.path.len());
        for module in modules {
            let failure = || format!("failed to list the items of {}", module.file.display());
            let path = [&["crate".to_owned()], &module.path[..]].concat();
            let id = self.local_type(root, &path).with_context(failure)?;
            for item in module.items.into_iter().filter_map(outline) {
                let item = syn::parse2(item.into_iter().collect()).with_context(failure)?;
                self.add_item(id, &item).with_context(failure)?;
            }
        }
        Ok(())
    }

    fn add_item(&mut self, module: Id, item: &Item) -> anyhow::Result<()> {
        let mut declare = |name: &syn::Ident, visibility, attributes, kind, members| {
            let binding = Binding::Defined(self.define(Some(module), kind, members));
            self.bind(
                module,
                name.to_string(),
                binding,
                access(visibility, attributes),
            );
        };
        match item {
            Item::Mod(it) => declare(&it.ident, &it.vis, &it.attrs, Kind::Module, vec![]),
            Item::Fn(it) => declare(&it.sig.ident, &it.vis, &it.attrs, Kind::Function, vec![]),
            Item::Const(it) => declare(&it.ident, &it.vis, &it.attrs, Kind::Constant, vec![]),
            Item::Static(it) => declare(&it.ident, &it.vis, &it.attrs, Kind::Constant, vec![]),
            Item::Type(it) => {
                let kind = Kind::Alias(type_path(&it.ty));
                declare(&it.ident, &it.vis, &it.attrs, kind, vec![]);
            }
            Item::Struct(it) => {
                let members = [derives(&it.attrs)?, fields(None, &it.fields)].concat();
                declare(&it.ident, &it.vis, &it.attrs, Kind::Type, members);
            }
            Item::Union(it) => {
                let members = [derives(&it.attrs)?, fields(None, &it.fields.named)].concat();
                declare(&it.ident, &it.vis, &it.attrs, Kind::Type, members);
            }
            Item::Enum(it) => {
                let mut members = derives(&it.attrs)?;
                for variant in &it.variants {
                    members.push(member(variant.ident.to_string(), &variant.attrs));
                    members.extend(fields(Some(variant), &variant.fields));
                }
                declare(&it.ident, &it.vis, &it.attrs, Kind::Type, members);
            }
            Item::Trait(it) => {
                let members = it.items.iter().filter_map(trait_member).collect();
                declare(&it.ident, &it.vis, &it.attrs, Kind::Type, members);
            }
            Item::Impl(it) => self.add_impl(module, it),
            Item::Use(it) => self.add_use(module, it),
            Item::Macro(it) => self.add_macro(module, it)?,
            _ => {}
        }
        Ok(())
    }

    fn add_impl(&mut self, module: Id, block: &syn::ItemImpl) {
        let is_hidden = is_hidden(&block.attrs);
        let mut members = Vec::from_iter(block.items.iter().filter_map(inherent_member));
        for member in &mut members {
            member.is_hidden |= is_hidden;
        }
        self.impls.push(Impl {
            module,
            self_type: type_path(&block.self_ty),
            trait_path: block.trait_.as_ref().map(|(path, _)| segments(path)),
            members,
            is_hidden,
        });
    }

    fn add_use(&mut self, module: Id, item: &syn::ItemUse) {
        let access = access(&item.vis, &item.attrs);
        for import in tokens::imports(&item.tree, &[]) {
            match import.name {
                Some(name) => self.bind(module, name, Binding::Imported(import.path), access),
                None => self.definitions[module].globs.push((import.path, access)),
            }
        }
    }

    /// Macros are not expanded, so one that could declare a public item is an error.
    fn add_macro(&mut self, module: Id, item: &syn::ItemMacro) -> anyhow::Result<()> {
        let name = segments(&item.mac.path).pop().unwrap_or_default();
        if name == "include_proto" {
            let package = item.mac.parse_body::<syn::LitStr>()?.value();
            let member = member(format!("protobuf={package}"), &item.attrs);
            self.definitions[module].members.push(member);
        }
        let mut is_public = name == "include" || has_attribute(&item.attrs, "macro_export");
        tokens::walk(&Vec::from_iter(item.mac.tokens.clone()), &mut |level| {
            is_public |= level
                .windows(2)
                .any(|it| is_word(&it[0], "pub") && !matches!(it[1], TokenTree::Group(_)));
        });
        ensure!(
            !is_public || is_hidden(&item.attrs),
            "`{name}!` may declare public items: write them out"
        );
        Ok(())
    }

    fn define(&mut self, parent: Option<Id>, kind: Kind, members: Vec<Member>) -> Id {
        self.definitions.push(Definition {
            kind,
            parent,
            members,
            names: BTreeMap::new(),
            globs: Vec::new(),
        });
        self.definitions.len() - 1
    }

    fn bind(&mut self, module: Id, name: String, binding: Binding, access: Access) {
        let bindings = self.definitions[module].names.entry(name).or_default();
        bindings.push((binding, access));
    }
}

/// Drops the bodies of functions, which are most of the code. Inner attributes and test code yield `None`.
fn outline(mut item: Vec<TokenTree>) -> Option<Vec<TokenTree>> {
    if is_punct(item.first()?, '#') && is_punct(item.get(1)?, '!') || tokens::is_for_tests(&item) {
        return None;
    }
    let keyword = item.iter().find_map(|token| {
        let keywords = ["fn", "impl", "trait", "struct", "enum"];
        keywords.into_iter().find(|it| is_word(token, it))
    });
    if matches!(keyword, Some("fn" | "impl" | "trait"))
        && let Some(body) = tokens::take_body(&mut item)
        && keyword != Some("fn")
    {
        let members = tokens::items(body).into_iter().filter_map(outline);
        *item.last_mut()? = Group::new(Delimiter::Brace, members.flatten().collect()).into();
    }
    Some(item)
}

fn fields<'a>(
    variant: Option<&syn::Variant>,
    fields: impl IntoIterator<Item = &'a Field>,
) -> Vec<Member> {
    let prefix = variant.map(|it| it.ident.to_string()).unwrap_or_default();
    let mut members = Vec::new();
    for (position, field) in fields.into_iter().enumerate() {
        // This is thiserror's attribute.
        if has_attribute(&field.attrs, "from") {
            members.push(member("+From".to_owned(), &[]));
        }
        if variant.is_some() || is_public(&field.vis) {
            let name = field
                .ident
                .as_ref()
                .map_or(position.to_string(), ToString::to_string);
            let mut member = member(format!("{prefix}.{name}"), &field.attrs);
            member.is_hidden |= variant.is_some_and(|it| is_hidden(&it.attrs));
            members.push(member);
        }
    }
    members
}

fn derives(attributes: &[Attribute]) -> syn::Result<Vec<Member>> {
    let mut names = Vec::new();
    for attribute in attributes.iter().filter(|it| it.path().is_ident("derive")) {
        let paths =
            attribute.parse_args_with(Punctuated::<syn::Path, Token![,]>::parse_terminated)?;
        names.extend(paths.iter().filter_map(|path| segments(path).pop()));
    }
    // thiserror derives both.
    if names.iter().any(|name| name == "Error") {
        names.push("Display".to_owned());
    }
    Ok(Vec::from_iter(
        names.iter().map(|name| member(format!("+{name}"), &[])),
    ))
}

fn trait_member(item: &TraitItem) -> Option<Member> {
    match item {
        TraitItem::Fn(it) => Some(member(format!("{}()", it.sig.ident), &it.attrs)),
        TraitItem::Const(it) => Some(member(it.ident.to_string(), &it.attrs)),
        TraitItem::Type(it) => Some(member(it.ident.to_string(), &it.attrs)),
        _ => None,
    }
}

fn inherent_member(item: &ImplItem) -> Option<Member> {
    match item {
        ImplItem::Fn(it) if is_public(&it.vis) => {
            Some(member(format!("{}()", it.sig.ident), &it.attrs))
        }
        ImplItem::Const(it) if is_public(&it.vis) => Some(member(it.ident.to_string(), &it.attrs)),
        _ => None,
    }
}

fn member(name: String, attributes: &[Attribute]) -> Member {
    let is_hidden = is_hidden(attributes);
    Member { name, is_hidden }
}

fn access(visibility: &Visibility, attributes: &[Attribute]) -> Access {
    Access {
        is_public: is_public(visibility),
        is_hidden: is_hidden(attributes),
    }
}

fn is_public(visibility: &Visibility) -> bool {
    matches!(visibility, Visibility::Public(_))
}

fn is_hidden(attributes: &[Attribute]) -> bool {
    attributes.iter().any(|attribute| {
        matches!(&attribute.meta, syn::Meta::List(it) if it.path.is_ident("doc") && it.tokens.to_string() == "hidden")
    })
}

fn has_attribute(attributes: &[Attribute], name: &str) -> bool {
    attributes.iter().any(|it| it.path().is_ident(name))
}

/// The path that names a type. It is empty for tuples, slices and the like.
fn type_path(of: &Type) -> Vec<String> {
    match of {
        Type::Path(it) => segments(&it.path),
        Type::Reference(it) => type_path(&it.elem),
        Type::TraitObject(it) => match it.bounds.first() {
            Some(syn::TypeParamBound::Trait(bound)) => segments(&bound.path),
            _ => Vec::new(),
        },
        _ => Vec::new(),
    }
}

fn segments(path: &syn::Path) -> Vec<String> {
    Vec::from_iter(path.segments.iter().map(|it| it.ident.to_string()))
}
