//! The messages, fields, enums and RPCs of a `.proto` file, which stand for the code that is generated from them.
//!
//! Rust's lexer reads these files. Compiling a protobuf parser into xtask would cost more than all checks together.

use proc_macro2::{TokenStream, TokenTree};

use super::list::Offered;
use crate::source::tokens;

/// Lists the definitions of one file.
pub(super) fn list(file: TokenStream, offered: &mut Offered) {
    list_block(file, "protobuf".to_owned(), offered);
}

fn list_block(block: TokenStream, mut owner: String, offered: &mut Offered) {
    for mut statement in tokens::items(block) {
        let body = tokens::take_body(&mut statement);
        // Groups hold options and the types of an RPC, and `#` is what remains of a doc comment.
        statement.retain(|it| !matches!(it, TokenTree::Group(_)) && !tokens::is_punct(it, '#'));
        let words = Vec::from_iter(statement.iter().map(ToString::to_string));
        let words = Vec::from_iter(words.iter().map(String::as_str));
        match (&words[..], body) {
            (["package", name @ .., ";"], _) => owner = format!("{owner} {}", name.concat()),
            (["syntax" | "option", ..], _) => {}
            (["rpc", name, ..], _) => offered.add(&owner, &format!("{name}()")),
            ([_, name], Some(body)) => {
                let nested = format!("{owner}.{name}");
                offered.add(&nested, "");
                list_block(body, nested, offered);
            }
            ([.., name, "=", number, ";"], _) => offered.add(&owner, &format!("{name}={number}")),
            ([name, "=", "-", number, ";"], _) => offered.add(&owner, &format!("{name}=-{number}")),
            _ => {}
        }
    }
}
