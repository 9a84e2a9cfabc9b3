//! Finds the `json!` literals among a file's tokens, and reads as much of them as the source spells out.

use proc_macro2::{Delimiter, TokenTree};

use crate::verify::tokens::{after, children, is, is_group, line};

/// One use of `json!`.
pub(super) struct JsonLiteral {
    pub(super) line: usize,
    pub(super) value: LiteralValue,
}

pub(super) enum LiteralValue {
    Object(Vec<ObjectMember>),
    List(Vec<LiteralValue>),
    Text(String),
    /// Any other Rust expression. A `json!` inside it is a literal of its own.
    Expression,
}

pub(super) struct ObjectMember {
    /// `None` if an expression computes the key.
    pub(super) key: Option<LiteralKey>,
    pub(super) value: LiteralValue,
}

pub(super) struct LiteralKey {
    pub(super) name: String,
    pub(super) line: usize,
}

/// The literals that have keys, in the order of the source. Skips the items under `#[cfg(test)]`.
pub(super) fn find_literals(tokens: &[TokenTree]) -> Vec<JsonLiteral> {
    let mut literals = Vec::new();
    let mut is_in_test_item = false;
    for (index, token) in tokens.iter().enumerate() {
        let rest = &tokens[index..];
        if is_in_test_item || after(rest, &["#"]).is_some_and(is_cfg_test) {
            let ends_item = is(token, ";") || is_group(token, Delimiter::Brace);
            is_in_test_item = !ends_item;
        } else if let Some(arguments) = after(rest, &["json", "!"]) {
            let value = LiteralValue::parse(&children(arguments));
            if !value.keys().is_empty() {
                literals.push(JsonLiteral { line: line(token), value });
            }
        } else {
            literals.extend(find_literals(&children(token)));
        }
    }
    literals
}

fn is_cfg_test(attribute: &TokenTree) -> bool {
    after(&children(attribute), &["cfg"]).is_some_and(|condition| condition.to_string() == "(test)")
}

impl LiteralValue {
    fn parse(tokens: &[TokenTree]) -> Self {
        let [token] = tokens else { return Self::Expression };
        let content = children(token);
        let items = content.split(|token| is(token, ",")).filter(|item| !item.is_empty());
        if is_group(token, Delimiter::Brace) {
            Self::Object(items.map(ObjectMember::parse).collect())
        } else if is_group(token, Delimiter::Bracket) {
            Self::List(items.map(Self::parse).collect())
        } else {
            string_content(token).map_or(Self::Expression, Self::Text)
        }
    }

    /// The keys at every depth.
    pub(super) fn keys(&self) -> Vec<&LiteralKey> {
        match self {
            Self::Object(members) => members.iter().flat_map(ObjectMember::keys).collect(),
            Self::List(items) => items.iter().flat_map(Self::keys).collect(),
            Self::Text(_) | Self::Expression => Vec::new(),
        }
    }
}

impl ObjectMember {
    /// Tokens that are no member, such as those after the comma in `Map::<K, V>::new()`, give one without keys.
    fn parse(tokens: &[TokenTree]) -> Self {
        let key = match tokens {
            [key, colon, ..] if is(colon, ":") => {
                string_content(key).map(|name| LiteralKey { name, line: line(key) })
            }
            _ => None,
        };
        let value = tokens.rsplit(|token| is(token, ":")).next().unwrap_or_default();
        Self { key, value: LiteralValue::parse(value) }
    }

    /// Its own key, and those in its value.
    pub(super) fn keys(&self) -> Vec<&LiteralKey> {
        self.key.iter().chain(self.value.keys()).collect()
    }

    /// The value, if this is `"kind": "…"`.
    pub(super) fn kind(&self) -> Option<&str> {
        match &self.value {
            LiteralValue::Text(kind) if self.key.as_ref()?.name == "kind" => Some(kind),
            _ => None,
        }
    }
}

fn string_content(token: &TokenTree) -> Option<String> {
    let TokenTree::Literal(literal) = token else { return None };
    let source = literal.to_string();
    let (_, rest) = source.split_once('"')?;
    rest.rsplit_once('"').map(|(content, _)| content.to_owned())
}
