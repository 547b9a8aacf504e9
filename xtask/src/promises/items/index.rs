//! The definitions and imports of all libraries, and the resolution of paths among them.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Context as _;

/// A position in [`Index::definitions`].
pub(super) type Id = usize;

/// All items of the libraries, private ones included, since a private name shadows a glob.
#[derive(Default)]
pub(crate) struct Index {
    pub(super) crates: BTreeMap<String, Id>,
    pub(super) definitions: Vec<Definition>,
    pub(super) impls: Vec<Impl>,
}

pub(super) struct Definition {
    pub(super) kind: Kind,
    /// The enclosing module. The root of a crate has none.
    pub(super) parent: Option<Id>,
    pub(super) members: Vec<Member>,
    /// The names in a module.
    pub(super) names: BTreeMap<String, Vec<(Binding, Access)>>,
    /// The glob imports of a module.
    pub(super) globs: Vec<(Vec<String>, Access)>,
}

pub(super) enum Kind {
    Module,
    /// A struct, enum, union or trait.
    Type,
    Alias(Vec<String>),
    Function,
    Constant,
}

/// A public part of a type, in the notation of the list.
#[derive(Clone)]
pub(super) struct Member {
    pub(super) name: String,
    pub(super) is_hidden: bool,
}

pub(super) struct Impl {
    pub(super) module: Id,
    pub(super) self_type: Vec<String>,
    pub(super) trait_path: Option<Vec<String>>,
    pub(super) members: Vec<Member>,
    pub(super) is_hidden: bool,
}

pub(super) enum Binding {
    Defined(Id),
    Imported(Vec<String>),
}

#[derive(Clone, Copy)]
pub(super) struct Access {
    pub(super) is_public: bool,
    pub(super) is_hidden: bool,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Namespace {
    Types,
    Values,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Resolved {
    Local(Id),
    /// Only the name is known: it is an item of a dependency or of generated code, or a variant.
    Opaque,
}

/// An item, with the narrowest access on the way to it.
pub(super) struct Found {
    pub(super) item: Resolved,
    pub(super) access: Access,
}

/// The lookups in progress. Imports may refer to each other.
type Pending<'a> = Vec<(Id, &'a str, Namespace)>;

impl Index {
    /// The names that a module may export. `outer` are the modules whose globs led here.
    pub(super) fn public_names(&self, module: Id, outer: &[Id]) -> anyhow::Result<BTreeSet<&str>> {
        let mut names = BTreeSet::new();
        if outer.contains(&module) {
            return Ok(names);
        }
        let scope = &self.definitions[module];
        for (name, bindings) in &scope.names {
            if name != "_" && bindings.iter().any(|(_, access)| access.is_public) {
                names.insert(name.as_str());
            }
        }
        for (path, _) in scope.globs.iter().filter(|(_, access)| access.is_public) {
            let source = self
                .local_type(module, path)
                .filter(|&id| !self.is_opaque(id));
            let source = source.with_context(|| {
                format!(
                    "failed to list `pub use {}::*`: name the items",
                    path.join("::")
                )
            })?;
            names.extend(self.public_names(source, &[outer, &[module]].concat())?);
        }
        Ok(names)
    }

    /// Finds a name in a module.
    pub(super) fn lookup<'a>(
        &'a self,
        module: Id,
        name: &'a str,
        namespace: Namespace,
        pending: &mut Pending<'a>,
    ) -> Option<Found> {
        if pending.contains(&(module, name, namespace)) {
            return None;
        }
        pending.push((module, name, namespace));
        let scope = &self.definitions[module];
        let bindings = scope.names.get(name).into_iter().flatten();
        let named = bindings.filter_map(|(binding, access)| {
            let found = match binding {
                Binding::Defined(id) => {
                    (self.namespace(*id) == namespace).then(|| Found::new(Resolved::Local(*id)))
                }
                Binding::Imported(path) => self.resolve(module, path, namespace, pending),
            };
            Some(found?.through(*access))
        });
        // An opaque item matches in both namespaces, although it may be in only one.
        let named = named.min_by_key(|it| it.item == Resolved::Opaque);
        let found = named.or_else(|| {
            let globbed = scope.globs.iter().filter_map(|(path, access)| {
                let source = self
                    .resolve(module, path, Namespace::Types, pending)?
                    .id()?;
                Some(
                    self.lookup(source, name, namespace, pending)?
                        .through(*access),
                )
            });
            globbed.max_by_key(|it| it.access.is_public)
        });
        pending.pop();
        found
    }

    /// The type, trait or module of the workspace that a path in `module` names.
    pub(super) fn local_type(&self, module: Id, path: &[String]) -> Option<Id> {
        self.resolve(module, path, Namespace::Types, &mut Vec::new())?
            .id()
    }

    /// Follows type aliases as far as they stay within the workspace.
    pub(super) fn behind_aliases(&self, mut id: Id) -> Id {
        let mut seen = BTreeSet::new();
        while seen.insert(id)
            && let Kind::Alias(path) = &self.definitions[id].kind
            && let Some(module) = self.definitions[id].parent
            && let Some(target) = self.local_type(module, path)
        {
            id = target;
        }
        id
    }

    fn resolve<'a>(
        &'a self,
        module: Id,
        path: &'a [String],
        namespace: Namespace,
        pending: &mut Pending<'a>,
    ) -> Option<Found> {
        let (name, prefix) = path.split_last()?;
        let mut scope = module;
        if !prefix.is_empty() {
            match self
                .resolve(module, prefix, Namespace::Types, pending)?
                .item
            {
                Resolved::Local(id) => scope = id,
                Resolved::Opaque => return Some(Found::new(Resolved::Opaque)),
            }
        }
        let mut ancestors = std::iter::successors(Some(scope), |&id| self.definitions[id].parent);
        let item = match name.as_str() {
            "self" => Resolved::Local(scope),
            "super" => Resolved::Local(ancestors.nth(1)?),
            "crate" => Resolved::Local(ancestors.last()?),
            _ => match self.lookup(scope, name, namespace, pending) {
                Some(found) if found.id().is_some() || !prefix.is_empty() => return Some(found),
                _ if prefix.is_empty() => self
                    .crates
                    .get(name)
                    .map_or(Resolved::Opaque, |&id| Resolved::Local(id)),
                _ if self.is_opaque(scope) => Resolved::Opaque,
                _ => return None,
            },
        };
        (namespace == Namespace::Types).then(|| Found::new(item))
    }

    /// Whether an item holds names that have no definition here, as enums and generated modules do.
    fn is_opaque(&self, id: Id) -> bool {
        !self.definitions[id].members.is_empty()
    }

    fn namespace(&self, id: Id) -> Namespace {
        match self.definitions[id].kind {
            Kind::Function | Kind::Constant => Namespace::Values,
            Kind::Module | Kind::Type | Kind::Alias(_) => Namespace::Types,
        }
    }
}

impl Found {
    fn new(item: Resolved) -> Self {
        let access = Access {
            is_public: true,
            is_hidden: false,
        };
        Self { item, access }
    }

    fn through(mut self, access: Access) -> Self {
        self.access.is_public &= access.is_public;
        self.access.is_hidden |= access.is_hidden;
        self
    }

    fn id(&self) -> Option<Id> {
        match self.item {
            Resolved::Local(id) => Some(id),
            Resolved::Opaque => None,
        }
    }
}
