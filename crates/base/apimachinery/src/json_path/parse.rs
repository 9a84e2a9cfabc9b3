//! Parses JSONPath expressions. A `\` escapes the next character, as in
//! `.metadata.annotations.example\.com/owner`.

use xebec_json::Value;

use super::{Comparison, FilterExpression, JsonPath, PathStep};

/// Maximum depth of nested brackets.
const MAX_DEPTH: usize = 16;

/// Parses a path. The braces and the leading dot are optional.
pub(super) fn parse_relaxed(text: &str) -> Result<JsonPath, String> {
    let inner = text.trim();
    let inner = inner.strip_prefix('{').and_then(|rest| rest.strip_suffix('}')).unwrap_or(inner);
    if inner.contains(['{', '}']) {
        return Err(format!("{text:?}: expected a single path, such as .metadata.name"));
    }
    let has_root = inner.starts_with(['.', '[', '$', '@']);
    let full = if has_root { inner.to_owned() } else { format!(".{inner}") };
    path(&full)
}

/// Parses a path that starts with `.`, `[`, `$` or `@`.
pub(super) fn path(text: &str) -> Result<JsonPath, String> {
    let mut reader = PathParser { rest: text.trim(), source: text };
    let path = reader.path(0)?;
    if reader.rest.is_empty() { Ok(path) } else { Err(reader.unexpected()) }
}

struct PathParser<'a> {
    rest: &'a str,
    source: &'a str,
}

impl<'a> PathParser<'a> {
    fn unexpected(&self) -> String {
        let token = self.rest.chars().next().map_or("end of input".to_owned(), |c| format!("{c:?}"));
        format!(
            "{:?}: unexpected {token} at character {}",
            self.source,
            self.source.len() - self.rest.len() + 1
        )
    }

    fn eat(&mut self, token: &str) -> bool {
        let rest = self.rest.strip_prefix(token);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }

    fn expect(&mut self, token: &str) -> Result<(), String> {
        if self.eat(token) { Ok(()) } else { Err(self.unexpected()) }
    }

    fn skip_spaces(&mut self) {
        self.rest = self.rest.trim_start();
    }

    fn path(&mut self, depth: usize) -> Result<JsonPath, String> {
        if depth > MAX_DEPTH {
            return Err(format!("{:?}: brackets are nested more than {MAX_DEPTH} levels deep", self.source));
        }
        let _ = self.eat("$") || self.eat("@");
        let mut steps = Vec::new();
        loop {
            if self.eat("..") {
                steps.push(PathStep::Descend);
                if !self.rest.starts_with('[') {
                    steps.push(self.key()?);
                }
            } else if self.eat(".") {
                // A single dot is the whole value. `.[0]` is the same as `[0]`.
                if !self.rest.is_empty() && !self.rest.starts_with('[') {
                    steps.push(self.key()?);
                }
            } else if self.eat("[") {
                steps.push(self.bracket(depth)?);
            } else {
                return Ok(JsonPath(steps));
            }
        }
    }

    fn key(&mut self) -> Result<PathStep, String> {
        if self.eat("*") {
            return Ok(PathStep::All);
        }
        let name = self.word(|c| {
            !matches!(c, '.' | '[' | ']' | ' ' | ')' | '(' | '=' | '!' | '<' | '>' | ',' | '{' | '}')
        });
        if name.is_empty() { Err(self.unexpected()) } else { Ok(PathStep::Key(name)) }
    }

    /// Reads characters while `belongs` accepts them. An escaped character always belongs to the word.
    fn word(&mut self, belongs: impl Fn(char) -> bool) -> String {
        let mut word = String::new();
        let mut characters = self.rest.char_indices();
        let mut end = self.rest.len();
        while let Some((at, c)) = characters.next() {
            if c == '\\' {
                word.extend(characters.next().map(|(_, next)| next));
            } else if belongs(c) {
                word.push(c);
            } else {
                end = at;
                break;
            }
        }
        self.rest = &self.rest[end..];
        word
    }

    fn bracket(&mut self, depth: usize) -> Result<PathStep, String> {
        if self.eat("?(") {
            let filter = self.filter(depth)?;
            self.expect(")]")?;
            return Ok(PathStep::Filter(filter));
        }
        // `users[]` selects the first item, as in kubectl.
        if self.eat("]") {
            return Ok(PathStep::Index(0));
        }
        let mut steps = vec![self.subscript()?];
        self.skip_spaces();
        while self.eat(",") {
            steps.push(self.subscript()?);
            self.skip_spaces();
        }
        self.expect("]")?;
        Ok(if steps.len() == 1 { steps.remove(0) } else { PathStep::Union(steps) })
    }

    fn subscript(&mut self) -> Result<PathStep, String> {
        self.skip_spaces();
        if self.eat("*") {
            return Ok(PathStep::All);
        }
        if let Some(name) = self.quoted()? {
            return Ok(PathStep::Key(name));
        }
        let from = self.number();
        if self.eat(":") {
            return Ok(PathStep::Slice(from, self.number()));
        }
        from.map(PathStep::Index).ok_or_else(|| self.unexpected())
    }

    fn number(&mut self) -> Option<i64> {
        let end = self.rest.find(|c: char| !c.is_ascii_digit() && c != '-').unwrap_or(self.rest.len());
        let number = self.rest[..end].parse().ok()?;
        self.rest = &self.rest[end..];
        Some(number)
    }

    fn quoted(&mut self) -> Result<Option<String>, String> {
        for quote in ["\"", "'"] {
            if self.eat(quote) {
                let text = self.word(|c| !quote.contains(c));
                self.expect(quote)?;
                return Ok(Some(text));
            }
        }
        Ok(None)
    }

    fn filter(&mut self, depth: usize) -> Result<FilterExpression, String> {
        self.skip_spaces();
        if !self.rest.starts_with('@') {
            return Err(self.unexpected());
        }
        let path = self.path(depth + 1)?;
        self.skip_spaces();
        let operators = [
            ("==", Comparison::Equal),
            ("!=", Comparison::NotEqual),
            ("<=", Comparison::LessOrEqual),
            (">=", Comparison::GreaterOrEqual),
            ("<", Comparison::Less),
            (">", Comparison::Greater),
        ];
        let Some((_, comparison)) = operators.into_iter().find(|(token, _)| self.eat(token)) else {
            return Ok(FilterExpression { path, test: None });
        };
        self.skip_spaces();
        let expected = match self.quoted()? {
            Some(text) => Value::String(text.into()),
            None => {
                let word = self.word(|c| c != ')' && c != ' ');
                xebec_json::parse(word.as_bytes()).map_err(|_| {
                    format!("{:?}: {word:?} is not a valid value: put it in quotes", self.source)
                })?
            }
        };
        self.skip_spaces();
        Ok(FilterExpression { path, test: Some((comparison, expected)) })
    }
}
