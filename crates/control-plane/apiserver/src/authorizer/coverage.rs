//! Decides whether held rules grant everything that another rule grants. Only a `*` covers a `*`.
//!
//! A rule grants the product of its lists, which is too large to enumerate. So the check takes one list
//! at a time, and splits its values by the held rules that match them. Values with the same rules have the
//! same answer, and only one of them goes on to the next list. What can still multiply pays from a budget.

use std::collections::HashSet;

use super::policy_rule::{PolicyRule, RuleValues, matches_path, subresource_pattern};

/// The budget of one check. A step is one search for a short value in a list.
const MAX_STEPS: usize = 2_000_000;
/// A longer value costs another step for each so many bytes.
const BYTES_PER_STEP: usize = 64;
/// How much of a value an error quotes.
const MAX_QUOTED_CHARS: usize = 128;

/// Why a rule does not count as covered.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum CoverageError {
    #[error("{verb} {resource} in API group {group:?}")]
    MissingResource { verb: String, group: String, resource: String },
    #[error("{verb} path {path:?}")]
    MissingPath { verb: String, path: String },
    #[error("comparing the role with the user's rules takes more than {MAX_STEPS} steps: split the role")]
    TooExpensive,
}

/// One of the lists of a rule.
#[derive(Clone, Copy, PartialEq, Eq)]
enum RuleList {
    Groups,
    Resources,
    Verbs,
    Names,
    Urls,
}

/// The most selective lists come first.
const RESOURCE_LISTS: [RuleList; 4] =
    [RuleList::Groups, RuleList::Resources, RuleList::Verbs, RuleList::Names];
const PATH_LISTS: [RuleList; 2] = [RuleList::Urls, RuleList::Verbs];

impl RuleList {
    fn values_in(self, rule: &PolicyRule) -> &RuleValues {
        match self {
            Self::Groups => &rule.groups,
            Self::Resources => &rule.resources,
            Self::Verbs => &rule.verbs,
            Self::Names => &rule.names,
            Self::Urls => &rule.urls,
        }
    }

    fn matches_everything(self, rule: &PolicyRule) -> bool {
        if self == Self::Names { rule.names.is_empty() } else { self.values_in(rule).has_wildcard() }
    }
}

/// Checks any number of rules against the same held rules, with one budget.
pub(crate) struct CoverageCheck<'a> {
    held: &'a [&'a PolicyRule],
    steps_left: usize,
}

impl<'a> CoverageCheck<'a> {
    pub(crate) fn new(held: &'a [&'a PolicyRule]) -> Self {
        Self { held, steps_left: MAX_STEPS }
    }

    /// Succeeds if the held rules grant every permission of `wanted`.
    pub(crate) fn require(&mut self, wanted: &PolicyRule) -> Result<(), CoverageError> {
        let quote = |value: &str| format!("{value:.MAX_QUOTED_CHARS$}");
        if let Some(&[verb, path]) = self.find_gap(wanted, &PATH_LISTS, self.held)?.as_deref() {
            return Err(CoverageError::MissingPath { verb: quote(verb), path: quote(path) });
        }
        if let Some(&[_, verb, resource, group]) =
            self.find_gap(wanted, &RESOURCE_LISTS, self.held)?.as_deref()
        {
            let [verb, group, resource] = [verb, group, resource].map(quote);
            return Err(CoverageError::MissingResource { verb, group, resource });
        }
        Ok(())
    }

    /// A value from each of `lists`, the last list first, that no candidate grants together.
    fn find_gap<'w>(
        &mut self,
        wanted: &'w PolicyRule,
        lists: &[RuleList],
        candidates: &[&PolicyRule],
    ) -> Result<Option<Vec<&'w str>>, CoverageError> {
        let Some((&list, later_lists)) = lists.split_first() else {
            return Ok(candidates.is_empty().then(Vec::new));
        };
        let mut values: Vec<&str> = list.values_in(wanted).distinct().collect();
        if list == RuleList::Names && values.is_empty() {
            values.push("");
        }
        if values.is_empty() {
            return Ok(None);
        }
        self.pay(values.len() + candidates.len())?;
        let (general, specific): (Vec<&PolicyRule>, Vec<&PolicyRule>) =
            candidates.iter().partition(|rule| list.matches_everything(rule));
        let matching = self.match_values(list, &values, &specific)?;
        let mut seen = HashSet::new();
        for (value, positions) in values.into_iter().zip(&matching).filter(|(_, it)| seen.insert(*it)) {
            self.pay(general.len())?;
            let rules = general.iter().copied().chain(positions.iter().map(|position| specific[*position]));
            if let Some(mut gap) = self.find_gap(wanted, later_lists, &rules.collect::<Vec<_>>())? {
                gap.push(value);
                return Ok(Some(gap));
            }
        }
        Ok(None)
    }

    /// For each of the sorted values, the positions of the rules that match it.
    fn match_values(
        &mut self,
        list: RuleList,
        values: &[&str],
        rules: &[&PolicyRule],
    ) -> Result<Vec<Vec<usize>>, CoverageError> {
        let mut matching = vec![Vec::new(); values.len()];
        for (position, rule) in rules.iter().enumerate() {
            let held = list.values_in(rule);
            let has_patterns =
                list == RuleList::Urls || list == RuleList::Resources && held.has_subresource_pattern();
            // Equal values can be found from either side, so the shorter list is searched in the longer.
            if has_patterns || values.len() < held.distinct().len() {
                for (value, positions) in values.iter().zip(&mut matching) {
                    positions.extend(self.matches(list, held, value)?.then_some(position));
                }
            } else {
                for value in held.distinct() {
                    self.pay(steps(value))?;
                    if let Ok(index) = values.binary_search(&value) {
                        matching[index].push(position);
                    }
                }
            }
        }
        // The empty name stands for all objects, which no list of names covers.
        if list == RuleList::Names && values.first() == Some(&"") {
            matching[0].clear();
        }
        Ok(matching)
    }

    fn matches(&mut self, list: RuleList, held: &RuleValues, value: &str) -> Result<bool, CoverageError> {
        if list == RuleList::Urls {
            self.pay(steps(value).saturating_mul(held.distinct().len().max(1)))?;
            return Ok(held.distinct().any(|pattern| matches_path(pattern, value)));
        }
        self.pay(steps(value))?;
        let has_pattern = || subresource_pattern(value).is_some_and(|pattern| held.contains(&pattern));
        Ok(held.contains(value) || list == RuleList::Resources && has_pattern())
    }

    fn pay(&mut self, steps: usize) -> Result<(), CoverageError> {
        self.steps_left = self.steps_left.checked_sub(steps).ok_or(CoverageError::TooExpensive)?;
        Ok(())
    }
}

fn steps(value: &str) -> usize {
    1 + value.len() / BYTES_PER_STEP
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::sample::subsequence;
    use xebec_json::json;

    use super::*;
    use crate::AccessRequest;
    use crate::authorizer::policy_rule::RuleQuery;

    fn rule() -> impl Strategy<Value = PolicyRule> {
        let some = |values: &'static [&'static str]| subsequence(values, 0..=2);
        let lists = (
            some(&["get", "list", "*"]),
            some(&["", "apps", "*"]),
            some(&["pods", "pods/log", "*/log", "*"]),
            some(&["", "a", "*"]),
            some(&["/a", "/a/b", "/a*", "*"]),
        );
        lists.prop_map(|(verbs, groups, resources, names, urls)| {
            let rule = json!({"verbs": verbs, "apiGroups": groups, "resources": resources,
                "resourceNames": names, "nonResourceURLs": urls});
            PolicyRule::parse(&rule.into())
        })
    }

    fn is_covered_by_enumeration(wanted: &PolicyRule, held: &[&PolicyRule]) -> bool {
        let is_held = |request: AccessRequest<'_>| {
            let applies = |rule: &PolicyRule| {
                rule.names.is_empty() || !request.name.is_empty() || !request.path.is_empty()
            };
            held.iter().any(|rule| applies(rule) && rule.allows(&RuleQuery::new(&request)))
        };
        let names: Vec<&str> = if wanted.names.is_empty() { vec![""] } else { wanted.names.iter().collect() };
        wanted.verbs.iter().all(|verb| {
            let has_objects = |group, resource| {
                names.iter().all(|name| is_held(AccessRequest::new(verb, group, resource, "", name)))
            };
            wanted.urls.iter().all(|url| is_held(AccessRequest::for_path(verb, url)))
                && wanted.groups.iter().all(|group| wanted.resources.iter().all(|it| has_objects(group, it)))
        })
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(2000))]

        #[test]
        fn agrees_with_enumerating_every_permission(
            wanted in rule(),
            held in prop::collection::vec(rule(), 0..16),
        ) {
            let held: Vec<&PolicyRule> = held.iter().collect();
            let outcome = CoverageCheck::new(&held).require(&wanted);
            prop_assert_eq!(outcome.is_ok(), is_covered_by_enumeration(&wanted, &held), "{:?}", outcome);
        }
    }
}
