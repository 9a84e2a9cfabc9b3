//! The budget that bounds the time and the memory of evaluation.
//!
//! A unit is about what it is in Kubernetes: one variable, field, call or list item, or ten bytes of
//! text. Work that can be much larger than its input is paid before it starts.

use std::collections::HashMap;
use std::sync::Arc;

use crate::error::{EvalError, EvalResult};
use crate::pattern::Pattern;

/// The units for the rules of one custom object, or for one policy binding.
pub const REQUEST_BUDGET: u64 = 10_000_000;
/// The units for the match conditions of one webhook or policy.
pub const MATCH_CONDITIONS_BUDGET: u64 = 2_500_000;
/// The units for one expression.
const EXPRESSION_LIMIT: u64 = 1_000_000;
const BYTES_PER_UNIT: u64 = 10;
/// Counting or skipping text is this many times cheaper than copying it.
const SCAN_DISCOUNT: usize = 16;

/// What a group of evaluations may still spend.
#[derive(Debug)]
pub struct CostBudget {
    total_bytes: u64,
    expression_bytes: u64,
    /// The regular expressions whose compilation is paid.
    patterns: HashMap<String, Arc<Pattern>>,
}

impl CostBudget {
    /// A budget of so many units.
    #[must_use]
    pub fn new(units: u64) -> Self {
        let total_bytes = units.saturating_mul(BYTES_PER_UNIT);
        Self { total_bytes, expression_bytes: u64::MAX, patterns: HashMap::new() }
    }

    /// Spends units.
    ///
    /// # Errors
    /// Too few are left.
    pub fn charge(&mut self, units: usize) -> Result<(), EvalError> {
        self.charge_bytes(units.saturating_mul(BYTES_PER_UNIT as usize))
    }

    /// Pays for reading or writing text.
    ///
    /// # Errors
    /// Too few units are left.
    pub fn charge_bytes(&mut self, bytes: usize) -> Result<(), EvalError> {
        self.expression_bytes =
            self.expression_bytes.checked_sub(bytes as u64).ok_or(EvalError::CostLimit)?;
        let left = self.total_bytes.checked_sub(bytes as u64);
        self.total_bytes = left.unwrap_or(0);
        left.map(drop).ok_or(EvalError::BudgetExhausted)
    }

    pub(crate) fn charge_scan(&mut self, bytes: usize) -> EvalResult<()> {
        self.charge_bytes(bytes / SCAN_DISCOUNT)
    }

    /// Runs one expression under its own limit.
    pub(crate) fn for_expression<T>(&mut self, evaluate: impl FnOnce(&mut Self) -> T) -> T {
        let outer = std::mem::replace(&mut self.expression_bytes, EXPRESSION_LIMIT * BYTES_PER_UNIT);
        let result = evaluate(self);
        self.expression_bytes = outer;
        result
    }

    /// Whether a regular expression in Go's syntax matches a part of the text.
    ///
    /// # Errors
    /// The expression is invalid, or too few units are left.
    pub fn is_match(&mut self, pattern: &str, text: &str) -> Result<bool, EvalError> {
        Ok(self.prepare_search(pattern, text)?.regex.is_match(text))
    }

    /// Compiles a regular expression, and pays for one search of the text.
    pub(crate) fn prepare_search(&mut self, source: &str, text: &str) -> EvalResult<Arc<Pattern>> {
        self.charge_scan(source.len())?;
        let pattern = match self.patterns.get(source) {
            Some(pattern) => Arc::clone(pattern),
            None => {
                let pattern = Pattern::compile(source, self)?;
                self.patterns.insert(source.to_owned(), Arc::clone(&pattern));
                pattern
            }
        };
        self.charge_bytes(text.len().saturating_mul(pattern.search_factor))?;
        Ok(pattern)
    }
}
