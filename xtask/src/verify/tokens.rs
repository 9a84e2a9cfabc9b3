//! Rust's tokens, for checks that comments, strings and line breaks must not mislead.

use anyhow::{Result, anyhow};
use proc_macro2::{Delimiter, TokenStream, TokenTree};

use super::source_files::SourceFile;

/// The outermost tokens of a file. A pair of brackets with its content is one token.
pub(super) fn tokenize(file: &SourceFile) -> Result<Vec<TokenTree>> {
    let stream: TokenStream = file.text.parse().map_err(|error| anyhow!("{}: {error}", file.path))?;
    Ok(stream.into_iter().collect())
}

/// The tokens between a pair of brackets. Other tokens have none.
pub(super) fn children(token: &TokenTree) -> Vec<TokenTree> {
    match token {
        TokenTree::Group(group) => group.stream().into_iter().collect(),
        _ => Vec::new(),
    }
}

pub(super) fn is_group(token: &TokenTree, delimiter: Delimiter) -> bool {
    matches!(token, TokenTree::Group(group) if group.delimiter() == delimiter)
}

/// Whether the token is this word or punctuation mark.
pub(super) fn is(token: &TokenTree, text: &str) -> bool {
    match token {
        TokenTree::Ident(word) => word == text,
        TokenTree::Punct(mark) => text.chars().eq([mark.as_char()]),
        _ => false,
    }
}

/// The token that follows these words and marks, if the tokens start with them.
pub(super) fn after<'a>(tokens: &'a [TokenTree], prefix: &[&str]) -> Option<&'a TokenTree> {
    let has_prefix = tokens.iter().zip(prefix).all(|(token, text)| is(token, text));
    if has_prefix { tokens.get(prefix.len()) } else { None }
}

pub(super) fn line(token: &TokenTree) -> usize {
    token.span().start().line
}
