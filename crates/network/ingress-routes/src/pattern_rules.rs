//! The rules of one host whose paths are regular expressions.
//!
//! In ingress-nginx the longest rule wins. Anybody can make a pattern longer without making it narrower, so that holds only
//! within a namespace. Among namespaces, the longest literal start wins, then the older Ingress. A pattern is tried only on
//! paths that have its literal start, so it cannot pretend to have a longer one.

use std::cmp::Reverse;
use std::sync::Arc;

use crate::ErrorReason;
use crate::backend::{IngressBackend, Strictness};
use crate::path_guard::{certain_start, is_pattern, literal_start};
use crate::pattern::{ByteText, MatchBudget};
use crate::prefix_map::PrefixMap;

/// A rule that may serve a path.
#[derive(Clone, Copy)]
pub(crate) struct RuleCandidate<'a> {
    pub(crate) backend: &'a Arc<IngressBackend>,
    /// How many bytes of the path the rule spells out.
    pub(crate) literal_length: usize,
    pub(crate) written_length: usize,
}

impl<'a> RuleCandidate<'a> {
    /// A prefix counts with a trailing slash, as in ingress-nginx.
    pub(crate) fn plain(length: usize, backend: &'a Arc<IngressBackend>) -> Self {
        Self { backend, literal_length: length, written_length: length.saturating_add(1) }
    }
}

#[derive(Clone, Debug)]
struct PatternRule {
    source: String,
    /// The literal start if dots are read as dots, as they are usually meant.
    likely_start: String,
    /// If it has no pattern, the source is unusable. It then takes the paths with its start, which would otherwise fall to a
    /// wider rule.
    backend: Arc<IngressBackend>,
}

/// The rules by their literal start, without a trailing slash.
#[derive(Clone, Debug, Default)]
pub(crate) struct PatternRules(PrefixMap<Vec<PatternRule>>);

impl PatternRules {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Adds a rule. If another backend keeps the same one, returns that.
    pub(crate) fn add(&mut self, source: &str, backend: Arc<IngressBackend>) -> Option<Arc<IngressBackend>> {
        let likely_start = literal_start(source);
        // An unusable pattern takes only the paths with that start.
        let key = if backend.pattern.is_some() { key_of(source) } else { likely_start.clone() };
        let rules = self.0.get_or_default(key);
        rules.retain(|rule| rule.source != source || !backend.replaces(&rule.backend));
        if let Some(first) = rules.iter().find(|rule| rule.source == source) {
            return Some(Arc::clone(&first.backend));
        }
        // There is no limit on unusable patterns, so only the first with each start is kept.
        let is_like = |rule: &PatternRule| {
            rule.backend.pattern.is_none() && rule.backend.namespace == backend.namespace
        };
        if backend.pattern.is_some() || !rules.iter().any(is_like) {
            rules.push(PatternRule { source: source.to_owned(), likely_start, backend });
        }
        None
    }

    /// The rule with this source.
    pub(crate) fn get(&self, source: &str) -> Option<RuleCandidate<'_>> {
        let (length, rules) = self.0.matching(&key_of(source), str::is_empty).next()?;
        rules
            .iter()
            .find(|rule| rule.source == source)
            .and_then(|rule| rule.candidate(length, &rule.likely_start))
    }

    /// The winner among the patterns and the best plain rule, for a decoded path.
    pub(crate) fn find<'a>(
        &'a self,
        path: &ByteText,
        plain: Option<RuleCandidate<'a>>,
        budget: &mut MatchBudget,
    ) -> Result<Option<RuleCandidate<'a>>, ErrorReason> {
        let lower_case = &path.0.to_ascii_lowercase();
        let patterns = self.0.matching(lower_case, |_| true).flat_map(|(length, rules)| {
            rules.iter().filter_map(move |rule| rule.candidate(length, lower_case))
        });
        let mut candidates: Vec<_> = plain.into_iter().chain(patterns).collect();
        candidates.sort_by_key(|it| (Reverse(it.literal_length), it.backend.rank));

        let mut best = None::<RuleCandidate<'a>>;
        for candidate in candidates {
            if best.is_some_and(|best| {
                best.backend.namespace != candidate.backend.namespace
                    || best.written_length >= candidate.written_length
            }) {
                continue;
            }
            if candidate
                .backend
                .pattern
                .as_ref()
                .map_or(Ok(true), |pattern| budget.try_match(pattern, path))?
            {
                best = Some(candidate);
            }
        }
        Ok(best)
    }
}

impl PatternRule {
    fn candidate(&self, key_length: usize, path: &str) -> Option<RuleCandidate<'_>> {
        let likely_length =
            path.starts_with(&self.likely_start).then(|| self.likely_start.trim_end_matches('/').len());
        let (literal_length, written_length) = match self.backend.pattern {
            // A protected rule comes before a plain one with the same path.
            Some(_) if self.backend.strictness() != Strictness::Open && !is_pattern(&self.source) => {
                (likely_length.unwrap_or(key_length), self.source.len() + 2)
            }
            Some(_) => (likely_length.unwrap_or_default().max(key_length), self.source.len()),
            None => (likely_length?, likely_length?),
        };
        Some(RuleCandidate { backend: &self.backend, literal_length, written_length })
    }
}

fn key_of(source: &str) -> String {
    certain_start(source).trim_end_matches('/').to_owned()
}
