//! A recursive-descent parser for CEL, with Kubernetes' limits on length and nesting.

use super::lexer::{self, Token, TokenKind};
use super::{AccessMode, Expr, ExprKind, LiteralItem, macros};
use crate::error::CompileError;
use crate::value::Value;

const MAX_SOURCE_CHARS: usize = 100_000;
pub(crate) const MAX_NESTING: usize = 250;
/// The binary operators, from the weakest to the strongest.
const PRECEDENCE: [&[&str]; 5] =
    [&["||"], &["&&"], &["==", "!=", "<", "<=", ">", ">=", "in"], &["+", "-"], &["*", "/", "%"]];

type ParseResult<T = Expr> = Result<T, CompileError>;

pub(crate) fn parse(source: &str) -> ParseResult {
    if source.chars().count() > MAX_SOURCE_CHARS {
        return Err(CompileError::new(
            source,
            0,
            &format!("expression code point size exceeds limit {MAX_SOURCE_CHARS}"),
        ));
    }
    let mut parser = Parser { source, tokens: lexer::tokenize(source)?, position: 0, depth: 0 };
    let root = parser.expression()?;
    if matches!(parser.peek().kind, TokenKind::End) { Ok(root) } else { Err(parser.mismatch("<EOF>")) }
}

struct Parser<'s> {
    source: &'s str,
    tokens: Vec<Token<'s>>,
    /// Never moves past the end token.
    position: usize,
    depth: usize,
}

/// The grammar.
impl Parser<'_> {
    fn expression(&mut self) -> ParseResult {
        let first = self.binary(0)?;
        if self.peek().text == "?" { self.nested(|parser| parser.conditional(first)) } else { Ok(first) }
    }

    fn conditional(&mut self, condition: Expr) -> ParseResult {
        let offset = self.advance();
        let then = self.binary(0)?;
        self.require(":")?;
        let otherwise = self.expression()?;
        self.node(offset, ExprKind::Conditional([condition, then, otherwise]))
    }

    fn binary(&mut self, min_level: usize) -> ParseResult {
        let mut left = self.nested(Self::unary)?;
        while let Some(level) =
            (min_level..PRECEDENCE.len()).find(|level| PRECEDENCE[*level].contains(&self.peek().text))
        {
            left = self.nested(|parser| parser.operation(left, level))?;
        }
        Ok(left)
    }

    fn operation(&mut self, left: Expr, level: usize) -> ParseResult {
        let symbol = self.peek().text;
        let offset = self.advance();
        let mut terms = vec![left, self.binary(level + 1)?];
        match symbol {
            "&&" | "||" => {
                while self.accept(symbol) {
                    terms.push(self.binary(level + 1)?);
                }
                self.node(offset, ExprKind::Logic { decisive: symbol == "||", terms })
            }
            "in" => self.function(offset, "@in", terms),
            _ => self.function(offset, &format!("_{symbol}_"), terms),
        }
    }

    fn unary(&mut self) -> ParseResult {
        let name = match self.peek().text {
            "!" => "!_",
            "-" if !matches!(self.tokens[self.position + 1].kind, TokenKind::Magnitude(_)) => "-_",
            _ => return self.member(),
        };
        let offset = self.advance();
        let operand = self.nested(Self::unary)?;
        self.function(offset, name, vec![operand])
    }

    fn member(&mut self) -> ParseResult {
        let mut operand = self.primary()?;
        loop {
            operand = match self.peek().text {
                "." => self.selection(operand),
                "[" => self.index(operand),
                "{" if operand.qualified_name().is_some() => self.map(operand.qualified_name()),
                _ => return Ok(operand),
            }?;
        }
    }

    fn selection(&mut self, operand: Expr) -> ParseResult {
        let offset = self.advance();
        let mode = self.access_mode();
        let name = self.name()?;
        if mode == AccessMode::Optional || self.peek().text != "(" {
            return self.node(offset, macros::expand_field(operand, name, mode));
        }
        let offset = self.advance();
        let args = self.sequence(")", Self::expression)?;
        self.expanded(offset, macros::expand_method(operand, name, args))
    }

    fn index(&mut self, operand: Expr) -> ParseResult {
        let offset = self.advance();
        let mode = self.access_mode();
        let key = self.expression()?;
        self.require("]")?;
        self.node(offset, ExprKind::Index(operand, key, mode))
    }

    fn primary(&mut self) -> ParseResult {
        match (self.peek().text, &self.peek().kind) {
            ("(", _) => {
                self.advance();
                self.expression().and_then(|inner| self.require(")").map(|()| inner))
            }
            ("[", _) => self.list(),
            ("{", _) => self.map(None),
            (".", _) | (_, TokenKind::Name) => self.reference(),
            _ => self.literal(),
        }
    }

    fn reference(&mut self) -> ParseResult {
        self.accept(".");
        let offset = self.peek().offset;
        let name = self.name()?;
        if self.peek().text != "(" {
            return self.node(offset, ExprKind::Ident(name.to_owned()));
        }
        let offset = self.advance();
        let args = self.sequence(")", Self::expression)?;
        self.function(offset, name, args)
    }

    fn literal(&mut self) -> ParseResult {
        let sign = if self.accept("-") { -1 } else { 1 };
        let value = match &self.peek().kind {
            TokenKind::Literal(value) => value.clone(),
            TokenKind::Magnitude(number) => Value::Int(
                i64::try_from(sign * i128::from(*number)).map_err(|_| self.mismatch("a 64-bit integer"))?,
            ),
            _ => return Err(self.mismatch("an expression")),
        };
        let offset = self.advance();
        self.node(offset, ExprKind::Literal(value))
    }

    fn list(&mut self) -> ParseResult {
        let offset = self.advance();
        let items = self.sequence("]", |parser| {
            Ok(LiteralItem { is_optional: parser.accept("?"), value: parser.expression()? })
        })?;
        self.node(offset, ExprKind::List(items))
    }

    fn map(&mut self, type_name: Option<String>) -> ParseResult {
        let offset = self.advance();
        let entries = self.sequence("}", |parser| {
            let is_optional = parser.accept("?");
            let key = if type_name.is_some() { parser.field_key() } else { parser.expression() }?;
            parser.require(":")?;
            Ok((key, LiteralItem { is_optional, value: parser.expression()? }))
        })?;
        self.node(offset, ExprKind::Map { type_name, entries })
    }

    fn field_key(&mut self) -> ParseResult {
        let offset = self.peek().offset;
        let name = crate::types::unescape(self.name()?);
        self.node(offset, ExprKind::Literal(Value::string(&name)))
    }

    fn sequence<T>(&mut self, end: &str, item: impl Fn(&mut Self) -> ParseResult<T>) -> ParseResult<Vec<T>> {
        let mut items = Vec::new();
        while self.peek().text != end {
            items.push(item(self)?);
            if !self.accept(",") {
                break;
            }
        }
        self.require(end).map(|()| items)
    }
}

/// Tokens, nodes and limits.
impl<'s> Parser<'s> {
    fn peek(&self) -> &Token<'s> {
        &self.tokens[self.position]
    }

    /// Skips a token that the caller has recognized, and returns its offset.
    fn advance(&mut self) -> usize {
        self.position += 1;
        self.tokens[self.position - 1].offset
    }

    fn accept(&mut self, symbol: &str) -> bool {
        let found = self.peek().text == symbol;
        self.position += usize::from(found);
        found
    }

    fn require(&mut self, symbol: &str) -> ParseResult<()> {
        if self.accept(symbol) { Ok(()) } else { Err(self.mismatch(&format!("'{symbol}'"))) }
    }

    fn access_mode(&mut self) -> AccessMode {
        if self.accept("?") { AccessMode::Optional } else { AccessMode::Required }
    }

    fn name(&mut self) -> ParseResult<&'s str> {
        let &Token { text, kind: TokenKind::Name, .. } = self.peek() else {
            return Err(self.mismatch("a name"));
        };
        self.advance();
        Ok(text.trim_matches('`'))
    }

    fn mismatch(&self, expected: &str) -> CompileError {
        let text = self.peek().text;
        self.error_at_token(&format!("Syntax error: mismatched input '{text}' expecting {expected}"))
    }

    fn error_at_token(&self, message: &str) -> CompileError {
        CompileError::new(self.source, self.peek().offset, message)
    }

    fn function(&self, offset: usize, name: &str, args: Vec<Expr>) -> ParseResult {
        self.expanded(offset, macros::expand_function(name, args))
    }

    fn expanded(&self, offset: usize, kind: Result<ExprKind, &str>) -> ParseResult {
        self.node(offset, kind.map_err(|message| CompileError::new(self.source, offset, message))?)
    }

    fn node(&self, offset: usize, kind: ExprKind) -> ParseResult {
        let node = Expr::new(offset, kind);
        self.check_nesting(node.height)?;
        Ok(node)
    }

    /// Every cycle of the grammar passes through here.
    fn nested(&mut self, parse: impl FnOnce(&mut Self) -> ParseResult) -> ParseResult {
        self.check_nesting(self.depth)?;
        self.depth += 1;
        let result = parse(self);
        self.depth -= 1;
        result
    }

    fn check_nesting(&self, levels: usize) -> ParseResult<()> {
        if levels <= MAX_NESTING {
            return Ok(());
        }
        Err(self.error_at_token(&format!("expression recursion limit exceeded: {MAX_NESTING}")))
    }
}
