//! Questions about items that their tokens answer. Parsing every function with `syn` would take several times as long.

use std::mem;

use proc_macro2::{Delimiter, Group, TokenStream, TokenTree};
use syn::UseTree;

/// One name of a `use` declaration.
pub(crate) struct Import {
    pub(crate) path: Vec<String>,
    /// The name that it binds, or `None` for a glob.
    pub(crate) name: Option<String>,
}

/// Splits the body of a module, trait or `impl` into items. Each inner attribute counts as one.
pub(crate) fn items(body: TokenStream) -> Vec<Vec<TokenTree>> {
    let mut items = Vec::new();
    let mut item = Vec::new();
    let mut tokens = body.into_iter().peekable();
    while let Some(token) = tokens.next() {
        let is_last = match &token {
            TokenTree::Group(group) if group.delimiter() == Delimiter::Brace => {
                tokens.peek().is_none_or(can_start_item)
            }
            TokenTree::Group(_) => {
                matches!(&item[..], [hash, bang] if is_punct(hash, '#') && is_punct(bang, '!'))
            }
            _ => is_punct(&token, ';'),
        };
        item.push(token);
        if is_last {
            items.push(mem::take(&mut item));
        }
    }
    items
}

/// Flattens a `use` declaration.
pub(crate) fn imports(tree: &UseTree, prefix: &[String]) -> Vec<Import> {
    let extended = |name: &syn::Ident| {
        let mut path = prefix.to_vec();
        if name != "self" || prefix.is_empty() {
            path.push(name.to_string());
        }
        path
    };
    let one = |path, name| vec![Import { path, name }];
    match tree {
        UseTree::Path(it) => imports(&it.tree, &extended(&it.ident)),
        UseTree::Name(it) => one(extended(&it.ident), extended(&it.ident).pop()),
        UseTree::Rename(it) => one(extended(&it.ident), Some(it.rename.to_string())),
        UseTree::Glob(_) => one(prefix.to_vec(), None),
        UseTree::Group(it) => it.items.iter().flat_map(|it| imports(it, prefix)).collect(),
    }
}

/// Calls `visit` with the tokens, and with those of each group within them.
pub(crate) fn walk(tokens: &[TokenTree], visit: &mut impl FnMut(&[TokenTree])) {
    visit(tokens);
    for token in tokens {
        if let TokenTree::Group(group) = token {
            walk(&Vec::from_iter(group.stream()), visit);
        }
    }
}

/// Empties the braces that end an item, and returns their content.
pub(crate) fn take_body(item: &mut [TokenTree]) -> Option<TokenStream> {
    let TokenTree::Group(group) = item.last_mut()? else {
        return None;
    };
    let empty = Group::new(group.delimiter(), TokenStream::new());
    Some(mem::replace(group, empty).stream())
}

/// Whether an item has `#[cfg(test)]`.
pub(crate) fn is_for_tests(item: &[TokenTree]) -> bool {
    attributes(item).any(|it| matches!(&it[..], [name, list] if is_word(name, "cfg") && list.to_string() == "(test)"))
}

pub(crate) fn is_word(token: &TokenTree, word: &str) -> bool {
    matches!(token, TokenTree::Ident(ident) if ident == word)
}

pub(crate) fn is_punct(token: &TokenTree, character: char) -> bool {
    matches!(token, TokenTree::Punct(punct) if punct.as_char() == character)
}

/// The name of the module that an item declares.
pub(crate) fn module_name(item: &[TokenTree]) -> Option<String> {
    let [keyword, name, _] = item.last_chunk()?;
    is_word(keyword, "mod").then(|| name.to_string())
}

/// The value of an item's `#[path]`.
pub(super) fn path_attribute(item: &[TokenTree]) -> Option<String> {
    attributes(item).find_map(|attribute| {
        let [name, _, value] = attribute.first_chunk()?;
        is_word(name, "path").then(|| value.to_string().replace('"', ""))
    })
}

/// The content of each outer attribute among the tokens.
pub(crate) fn attributes(tokens: &[TokenTree]) -> impl Iterator<Item = Vec<TokenTree>> {
    tokens.windows(2).filter_map(|pair| match pair {
        [hash, TokenTree::Group(group)] if is_punct(hash, '#') => {
            Some(Vec::from_iter(group.stream()))
        }
        _ => None,
    })
}

/// After braces, any other token continues an expression or a type.
fn can_start_item(token: &TokenTree) -> bool {
    match token {
        TokenTree::Ident(word) => word != "else" && word != "as",
        _ => is_punct(token, '#'),
    }
}
