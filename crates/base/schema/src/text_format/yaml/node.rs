//! Composes a document into a tree and resolves its anchors. A document that is nested too deeply or is too
//! large, also through an alias, is an error.

use std::collections::HashMap;
use std::io::{BufReader, Chain, Read};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;

use libyaml_safer::{Encoding, Event, EventData, Parser, ScalarStyle};
use xebec_apimachinery::json_size::{MAP_BYTES, VALUE_BYTES};

use super::YamlError;
use super::expansion::TreeExpansion;
use super::quote_escape::EscapedQuotes;

/// The maximum number of nested lists and maps, as for JSON.
const MAX_LEVELS: usize = 128;

/// The advice for a valid but unusual syntax on which the parser panics.
const PARSER_PANIC_HINT: &str = "write a space between a tag (`!…`) and a comma";

/// A node of the document tree.
#[derive(Debug)]
pub(super) enum Node {
    Scalar(Scalar),
    Sequence(Vec<Node>),
    Mapping(Vec<MappingEntry>),
    /// A node with an anchor. Its aliases share it.
    Shared(Rc<Node>),
}

/// A scalar.
#[derive(Debug)]
pub(super) struct Scalar {
    pub(super) text: String,
    /// Whether the scalar has neither quotes nor a block style.
    pub(super) is_plain: bool,
    /// The tag, such as `tag:yaml.org,2002:int`.
    pub(super) tag: Option<String>,
    /// The line number, starting at 1.
    pub(super) line: usize,
}

/// An entry of a map.
#[derive(Debug)]
pub(super) struct MappingEntry {
    pub(super) key: String,
    /// Whether the key is `<<`, which merges the entries of other maps.
    pub(super) is_merge: bool,
    /// Whether the key has no quotes.
    pub(super) is_plain: bool,
    /// The line number, starting at 1.
    pub(super) line: usize,
    pub(super) value: Node,
}

impl Node {
    /// The node without its anchors.
    pub(super) fn target(&self) -> &Self {
        let mut node = self;
        while let Self::Shared(shared) = node {
            node = shared;
        }
        node
    }
}

/// A node, and the depth of lists and maps in it.
type NodeWithDepth = (Node, usize);

/// A node that aliases can refer to.
struct AnchoredNode {
    node: Rc<Node>,
    levels: usize,
    /// Its memory with its own aliases expanded.
    bytes: usize,
}

/// Parses the only document of a text; `None` if it has none.
pub(super) fn compose(text: &str, max_bytes: usize) -> Result<Option<Node>, YamlError> {
    let text = trim_blank_last_line(text.trim_start_matches('\u{feff}'));
    let expansion = TreeExpansion::new(text, max_bytes)?;
    let quotes = EscapedQuotes::new(text);
    // The parser panics if a block scalar ends without a line end.
    let lacks_line_end = !quotes.text.ends_with(['\n', '\r']);
    let line_end: &[u8] = if lacks_line_end { b"\n" } else { b"" };
    let mut parser = Parser::new();
    parser.set_encoding(Encoding::Utf8);
    parser.set_input(BufReader::new(quotes.text.as_bytes().chain(line_end)));
    let added_line_end = lacks_line_end.then_some(quotes.text.len() as u64 + 1);
    let mut composer =
        TreeComposer { quotes: &quotes, parser, added_line_end, anchors: HashMap::new(), expansion };
    loop {
        match composer.next()?.data {
            EventData::StreamEnd => return Ok(None),
            EventData::DocumentStart { .. } => break,
            _ => {}
        }
    }
    let first = composer.next()?;
    let (root, _) = composer.node(first, 0)?;
    loop {
        let event = composer.next()?;
        match event.data {
            EventData::StreamEnd => return Ok(Some(root)),
            EventData::DocumentStart { .. } => {
                return Err(YamlError::new(line_of(&event), "expected one document, found another"));
            }
            _ => {}
        }
    }
}

/// Removes trailing whitespace from a last line that contains nothing else.
fn trim_blank_last_line(text: &str) -> &str {
    let last = text.rfind('\n').map_or(0, |index| index + 1);
    if text[last..].trim_matches([' ', '\t']).is_empty() { &text[..last] } else { text }
}

struct TreeComposer<'t> {
    quotes: &'t EscapedQuotes<'t>,
    parser: Parser<BufReader<Chain<&'t [u8], &'t [u8]>>>,
    /// The offset after the line break that was appended to the text, if any.
    added_line_end: Option<u64>,
    anchors: HashMap<String, AnchoredNode>,
    expansion: TreeExpansion,
}

impl TreeComposer<'_> {
    fn next(&mut self) -> Result<Event, YamlError> {
        let parser = &mut self.parser;
        // After a panic the parser is not used again, so no broken state is observed.
        catch_unwind(AssertUnwindSafe(|| parser.parse()))
            .map_err(|_| YamlError::new(0, PARSER_PANIC_HINT))?
            .map_err(|error| explain(&self.quotes.text, &error))
    }

    /// Composes the node that starts with an event, at this depth.
    fn node(&mut self, event: Event, level: usize) -> Result<NodeWithDepth, YamlError> {
        let line = line_of(&event);
        let end = Some(event.end_mark.index);
        let bytes_before = self.expansion.bytes();
        self.count(&event.data)?;
        let (anchor, (node, levels)) = match event.data {
            EventData::Alias { anchor } => return self.alias(&anchor, line, level),
            EventData::Scalar { anchor, tag, mut value, style, .. } => {
                let is_block = matches!(style, ScalarStyle::Literal | ScalarStyle::Folded);
                if is_block && end == self.added_line_end && value.ends_with('\n') {
                    value.pop();
                }
                let text = self.quotes.restore(value);
                let scalar = Scalar { text, is_plain: style == ScalarStyle::Plain, tag, line };
                (anchor, (Node::Scalar(scalar), 0))
            }
            EventData::SequenceStart { anchor, .. } => (anchor, self.sequence(line, level + 1)?),
            EventData::MappingStart { anchor, .. } => (anchor, self.mapping(line, level + 1)?),
            _ => return Err(YamlError::new(line, "expected a value")),
        };
        let Some(anchor) = anchor else { return Ok((node, levels)) };
        let node = Rc::new(node);
        let bytes = self.expansion.bytes() - bytes_before;
        self.anchors.insert(anchor, AnchoredNode { node: Rc::clone(&node), levels, bytes });
        Ok((Node::Shared(node), levels))
    }

    /// Counts the memory of a node without its children.
    fn count(&mut self, start: &EventData) -> Result<(), YamlError> {
        let (tag, bytes) = match start {
            EventData::Scalar { tag, value, .. } => (tag, value.len()),
            EventData::SequenceStart { tag, .. } | EventData::MappingStart { tag, .. } => (tag, 0),
            _ => return Ok(()),
        };
        self.expansion.repeat(tag.as_ref().map_or(0, String::len))?;
        self.expansion.add(VALUE_BYTES + bytes)
    }

    fn alias(&mut self, anchor: &str, line: usize, level: usize) -> Result<NodeWithDepth, YamlError> {
        // An anchor is defined after its value, so a node cannot contain itself.
        let AnchoredNode { node, levels, bytes } = self.anchors.get(anchor).ok_or_else(|| {
            YamlError::new(line, format!("*{anchor}: there is no anchor &{anchor} before it"))
        })?;
        check_level(level + levels, line)?;
        self.expansion.repeat(*bytes)?;
        Ok((Node::Shared(Rc::clone(node)), *levels))
    }

    fn sequence(&mut self, line: usize, level: usize) -> Result<NodeWithDepth, YamlError> {
        check_level(level, line)?;
        let mut items = Vec::new();
        let mut deepest = 0;
        loop {
            let event = self.next()?;
            if event.data == EventData::SequenceEnd {
                return Ok((Node::Sequence(items), deepest + 1));
            }
            let (item, levels) = self.node(event, level)?;
            deepest = deepest.max(levels);
            items.push(item);
        }
    }

    fn mapping(&mut self, line: usize, level: usize) -> Result<NodeWithDepth, YamlError> {
        check_level(level, line)?;
        let mut entries = Vec::new();
        let mut deepest = 0;
        loop {
            let event = self.next()?;
            if event.data == EventData::MappingEnd {
                return Ok((Node::Mapping(entries), deepest + 1));
            }
            if entries.is_empty() {
                self.expansion.add(MAP_BYTES)?;
            }
            let line = line_of(&event);
            let (key, _) = self.node(event, level)?;
            let (key, is_plain) = key_text(&key, line)?;
            let event = self.next()?;
            let (value, levels) = self.node(event, level)?;
            deepest = deepest.max(levels);
            entries.push(MappingEntry { is_merge: is_plain && key == "<<", is_plain, key, line, value });
        }
    }
}

/// The string of a key, and whether it has no quotes.
fn key_text(key: &Node, line: usize) -> Result<(String, bool), YamlError> {
    let Node::Scalar(scalar) = key.target() else {
        return Err(YamlError::new(line, "a key must be a string, not a list or a map"));
    };
    Ok((scalar.text.clone(), scalar.is_plain))
}

fn check_level(level: usize, line: usize) -> Result<(), YamlError> {
    if level > MAX_LEVELS {
        return Err(YamlError::new(line, format!("more than {MAX_LEVELS} levels of nested lists and maps")));
    }
    Ok(())
}

fn line_of(event: &Event) -> usize {
    line_number(event.start_mark.line)
}

/// Converts a line number that starts at 0.
fn line_number(line: u64) -> usize {
    usize::try_from(line).unwrap_or(usize::MAX).saturating_add(1)
}

/// The parser's error, with an explanation if the line has a known problem.
fn explain(text: &str, error: &libyaml_safer::Error) -> YamlError {
    let problem = error.problem();
    let Some(mark) = error.problem_mark() else {
        let found = text
            .lines()
            .enumerate()
            .find_map(|(index, line)| Some((index, line.chars().find(is_forbidden)?)));
        return match found {
            Some((index, letter)) => {
                let code = u32::from(letter);
                let fix = format!("write U+{code:04X} as \"\\u{code:04x}\" in double quotes");
                YamlError::new(index + 1, format!("{problem}: {fix}"))
            }
            None => YamlError::new(0, problem),
        };
    };
    let line = line_number(mark.line);
    match xebec_files::text_file::explain_yaml_error(text, line) {
        Some(hint) => YamlError::new(line, format!("{problem}: {hint}")),
        None => YamlError::new(line, problem),
    }
}

/// Whether YAML allows a character only as an escape.
fn is_forbidden(letter: &char) -> bool {
    let is_allowed = matches!(letter, '\t' | '\n' | '\r' | '\u{85}');
    letter.is_control() && !is_allowed || matches!(letter, '\u{fffe}' | '\u{ffff}')
}
