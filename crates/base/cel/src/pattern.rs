//! Compiled regular expressions. Definitions repeat the same few, so the process shares them.
//!
//! A pattern costs the same whether or not it is cached: all masters reach the same verdict.

mod go_syntax;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use regex::{Regex, RegexBuilder};

use crate::cost::CostBudget;
use crate::error::{EvalError, EvalResult};

/// `regex` does not tell the size of an automaton, so these limits are tried in turn.
const SIZE_CLASSES_BYTES: [usize; 5] = [16 << 10, 64 << 10, 256 << 10, 2 << 20, 16 << 20];
const AUTOMATON_BYTES_PER_UNIT: usize = 32;
/// A search may have to read the text once more for every so many bytes of the automaton.
const AUTOMATON_BYTES_PER_PASS: usize = 16 << 10;
/// `\pL` expands to hundreds of ranges before any size limit applies.
const UNICODE_CLASS_UNITS: usize = 200;
const SOURCE_BYTE_UNITS: usize = 10;
const MAX_NESTING: u32 = 64;
const MAX_CACHE_BYTES: usize = 64 << 20;

/// A regular expression with its costs.
#[derive(Debug)]
pub(crate) struct Pattern {
    pub(crate) regex: Regex,
    /// The cost of searching a byte, in bytes.
    pub(crate) search_factor: usize,
    size_class_bytes: usize,
}

struct PatternCache {
    patterns: BTreeMap<String, Arc<Pattern>>,
    bytes: usize,
}

impl PatternCache {
    fn lock() -> MutexGuard<'static, Self> {
        static CACHE: Mutex<PatternCache> = Mutex::new(PatternCache { patterns: BTreeMap::new(), bytes: 0 });
        CACHE.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn insert(&mut self, source: &str, regex: Regex, size_class_bytes: usize) -> Arc<Pattern> {
        if self.bytes > MAX_CACHE_BYTES {
            self.patterns.clear();
            self.bytes = 0;
        }
        let search_factor = (source.len() / 4).max(size_class_bytes / AUTOMATON_BYTES_PER_PASS);
        let pattern = Arc::new(Pattern { regex, search_factor, size_class_bytes });
        self.bytes += source.len() + size_class_bytes;
        self.patterns.insert(source.to_owned(), Arc::clone(&pattern));
        pattern
    }
}

impl Pattern {
    /// Compiles a pattern in Go's syntax.
    pub(crate) fn compile(source: &str, budget: &mut CostBudget) -> EvalResult<Arc<Self>> {
        let classes = source.matches(r"\p").count() + source.matches(r"\P").count();
        budget.charge(source.len() * SOURCE_BYTE_UNITS + classes * UNICODE_CLASS_UNITS)?;
        let cached = PatternCache::lock().patterns.get(source).cloned();
        for limit in SIZE_CLASSES_BYTES {
            budget.charge(limit / AUTOMATON_BYTES_PER_UNIT)?;
            if let Some(pattern) = &cached {
                if pattern.size_class_bytes == limit {
                    return Ok(Arc::clone(pattern));
                }
            } else if let Some(regex) = build(source, limit)? {
                return Ok(PatternCache::lock().insert(source, regex, limit));
            }
        }
        Err(EvalError::failed("error parsing regexp: expression too large"))
    }
}

/// The automaton, unless it exceeds the limit.
fn build(source: &str, limit_bytes: usize) -> EvalResult<Option<Regex>> {
    let mut builder = RegexBuilder::new(&go_syntax::translate(source));
    match builder
        .octal(true)
        .nest_limit(MAX_NESTING)
        .size_limit(limit_bytes)
        .dfa_size_limit(limit_bytes)
        .build()
    {
        Ok(regex) => Ok(Some(regex)),
        Err(regex::Error::Syntax(report)) => Err(EvalError::with_subject(
            "error parsing regexp",
            report.rsplit("error: ").next().unwrap_or_default(),
        )),
        Err(_) => Ok(None),
    }
}
