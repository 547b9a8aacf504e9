//! The imports between the modules of a crate, however they are written. Test code may import anything, and is left out.

use std::collections::{BTreeMap, BTreeSet};

use proc_macro2::{Delimiter, TokenTree};

use crate::source::Module;
use crate::source::tokens::{self, is_punct, is_word};

/// A path below the crate's root.
type ModulePath = Vec<String>;

/// One module's use of another.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Import {
    pub(super) from: ModulePath,
    pub(super) to: ModulePath,
}

impl Import {
    /// The paths of the two children of `parent` that it connects, if they differ.
    pub(super) fn between_children(&self, parent: &[String]) -> Option<(String, String)> {
        let child = |path: &ModulePath| {
            let child = path.get(..=parent.len())?;
            child.starts_with(parent).then(|| child.join("::"))
        };
        Some((child(&self.from)?, child(&self.to)?)).filter(|(from, to)| from != to)
    }
}

/// Lists what each module names by a path that starts with `crate` or `super`.
pub(super) fn find(modules: &[Module]) -> Vec<Import> {
    let names = Names::of(modules);
    let mut imports = BTreeSet::new();
    let is_checked = |it: &&Module| !it.is_test && !it.path.is_empty();
    for module in modules.iter().filter(is_checked) {
        for item in module.items.iter().filter(|it| !tokens::is_for_tests(it)) {
            tokens::walk(item, &mut |level| {
                for path in relative_paths(level) {
                    let (from, to) = (module.path.clone(), names.resolve(&module.path, &path));
                    imports.insert(Import { from, to });
                }
            });
        }
    }
    imports.into_iter().collect()
}

/// The modules of a crate, and the names that their `use` declarations bind.
struct Names {
    modules: BTreeSet<ModulePath>,
    /// The path in the declaration, by the module and the name.
    bound: BTreeMap<ModulePath, Vec<String>>,
}

impl Names {
    fn of(modules: &[Module]) -> Self {
        let mut bound = BTreeMap::new();
        // Names that are bound further down cannot lead out of a layer's child without an import of their own.
        for module in modules.iter().filter(|it| it.path.len() <= 1) {
            let items = module
                .items
                .iter()
                .filter(|it| it.iter().any(|it| is_word(it, "use")));
            let uses = items.filter_map(|it| syn::parse2(it.iter().cloned().collect()).ok());
            for import in uses.flat_map(|it: syn::ItemUse| tokens::imports(&it.tree, &[])) {
                if let Some(name) = import.name {
                    bound.insert([&module.path[..], &[name]].concat(), import.path);
                }
            }
        }
        let modules = modules.iter().map(|it| it.path.clone()).collect();
        Self { modules, bound }
    }

    /// The module that defines what a path in the module `start` names.
    fn resolve(&self, start: &[String], path: &[String]) -> ModulePath {
        let (module, rest) = self.descend(start, path);
        let name = [&module[..], &rest[..rest.len().min(1)]].concat();
        match self.bound.get(&name).filter(|_| !rest.is_empty()) {
            Some(origin) => self.descend(&module, &[origin, &rest[1..]].concat()).0,
            None => module,
        }
    }

    /// Follows a path for as long as it names modules. Returns the last of them, and the rest of the path.
    fn descend<'a>(&self, start: &[String], path: &'a [String]) -> (ModulePath, &'a [String]) {
        let mut module = start.to_vec();
        for (index, name) in path.iter().enumerate() {
            match name.as_str() {
                "crate" => module.clear(),
                "super" => drop(module.pop()),
                "self" => {}
                _ => {
                    module.push(name.clone());
                    if !self.modules.contains(&module) {
                        module.pop();
                        return (module, &path[index..]);
                    }
                }
            }
        }
        (module, &[])
    }
}

/// The paths among the tokens that start with `crate` or `super`.
fn relative_paths(tokens: &[TokenTree]) -> Vec<Vec<String>> {
    let is_start = |index: &usize| {
        let is_continuation = matches!(&tokens[..*index], [.., word, _, colon] if is_word(word, "super") && is_punct(colon, ':'));
        (is_word(&tokens[*index], "crate") || is_word(&tokens[*index], "super")) && !is_continuation
    };
    let starts = (0..tokens.len()).filter(is_start);
    let all = starts.flat_map(|index| paths(&tokens[index..]));
    all.filter(|path| path.len() > 1).collect()
}

/// The path at the start of the tokens, or one for each branch of a list such as `a::{b, c::d}`.
fn paths(tokens: &[TokenTree]) -> Vec<Vec<String>> {
    match tokens {
        [TokenTree::Ident(name), first, second, rest @ ..]
            if is_punct(first, ':') && is_punct(second, ':') =>
        {
            let tails = paths(rest).into_iter();
            tails
                .map(|tail| [vec![name.to_string()], tail].concat())
                .collect()
        }
        [TokenTree::Ident(name), ..] => vec![vec![name.to_string()]],
        [TokenTree::Group(list), ..] if list.delimiter() == Delimiter::Brace => {
            let list = Vec::from_iter(list.stream());
            let branches = list.split(|it| is_punct(it, ','));
            branches
                .filter(|it| !it.is_empty())
                .flat_map(paths)
                .collect()
        }
        _ => vec![Vec::new()],
    }
}
