//! The syntax tree. Its height is bounded, so every pass over it may recurse.

mod lexer;
mod macros;
pub(crate) mod parser;
mod quoted;

use crate::value::Value;

/// A node of the tree.
#[derive(Debug)]
pub(crate) struct Expr {
    /// The byte of the source that errors point to.
    pub(crate) offset: usize,
    pub(crate) kind: Box<ExprKind>,
    height: usize,
}

#[derive(Debug)]
pub(crate) enum ExprKind {
    Literal(Value<'static>),
    Ident(String),
    Select(Expr, String, AccessMode),
    Index(Expr, Expr, AccessMode),
    /// A chain of `||`, which a true term decides, or of `&&`, which a false one decides.
    Logic {
        decisive: bool,
        terms: Vec<Expr>,
    },
    Conditional([Expr; 3]),
    Call(FunctionCall),
    List(Vec<LiteralItem>),
    /// A map, or with a type name an object.
    Map {
        type_name: Option<String>,
        entries: Vec<(Expr, LiteralItem)>,
    },
    Comprehension(Box<Comprehension>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AccessMode {
    /// `a.b` or `a[b]`.
    Required,
    /// `a.?b` or `a[?b]`.
    Optional,
    /// `has(a.b)`.
    Presence,
}

/// A call of a function, or of an operator such as `_+_`.
#[derive(Debug)]
pub(crate) struct FunctionCall {
    pub(crate) name: String,
    /// Whether the first argument is written as the receiver.
    pub(crate) is_method: bool,
    pub(crate) args: Vec<Expr>,
}

/// A value in a list or map literal.
#[derive(Debug)]
pub(crate) struct LiteralItem {
    pub(crate) is_optional: bool,
    pub(crate) value: Expr,
}

/// A macro that binds variables: `range.map(name, filter, body)`.
#[derive(Debug)]
pub(crate) struct Comprehension {
    pub(crate) kind: MacroKind,
    pub(crate) range: Expr,
    /// One name for a list's item or a map's key; or two, for the index or key and for the value.
    pub(crate) names: Vec<String>,
    pub(crate) filter: Option<Expr>,
    pub(crate) body: Expr,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MacroKind {
    All,
    Exists,
    ExistsOne,
    Filter,
    SortBy,
    TransformList,
    TransformMap,
    TransformMapEntry,
    OptMap,
    OptFlatMap,
}

impl ExprKind {
    fn children(&self) -> Vec<&Expr> {
        match self {
            Self::Literal(_) | Self::Ident(_) => Vec::new(),
            Self::Select(operand, ..) => vec![operand],
            Self::Index(operand, key, _) => vec![operand, key],
            Self::Logic { terms, .. } => terms.iter().collect(),
            Self::Conditional(parts) => parts.iter().collect(),
            Self::Call(call) => call.args.iter().collect(),
            Self::List(items) => items.iter().map(|item| &item.value).collect(),
            Self::Map { entries, .. } => entries.iter().flat_map(|(key, item)| [key, &item.value]).collect(),
            Self::Comprehension(parts) => parts.filter.iter().chain([&parts.range, &parts.body]).collect(),
        }
    }
}

impl Expr {
    fn new(offset: usize, kind: ExprKind) -> Self {
        let height = kind.children().iter().map(|child| child.height + 1).max().unwrap_or(0);
        Self { offset, kind: Box::new(kind), height }
    }

    pub(crate) fn as_ident(&self) -> Option<&str> {
        if let ExprKind::Ident(name) = &*self.kind { Some(name) } else { None }
    }

    /// Whether the identifier occurs in the tree.
    pub(crate) fn mentions(&self, name: &str) -> bool {
        self.as_ident() == Some(name) || self.kind.children().iter().any(|child| child.mentions(name))
    }

    /// The text of a node like `a.b.c`.
    fn qualified_name(&self) -> Option<String> {
        match &*self.kind {
            ExprKind::Select(operand, field, AccessMode::Required) => {
                Some(operand.qualified_name()? + "." + field)
            }
            _ => self.as_ident().map(str::to_owned),
        }
    }
}
