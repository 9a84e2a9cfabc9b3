//! The errors of compilation and evaluation, in the words of Kubernetes.

/// The maximum length of a value or source line in a message.
const MAX_EXCERPT_BYTES: usize = 256;

/// The first mistake in an expression, with its position.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct CompileError(String);

impl CompileError {
    /// The error at a byte offset of the source.
    pub(crate) fn new(source: &str, offset: usize, message: &str) -> Self {
        let before = &source[..source.floor_char_boundary(offset)];
        let start = before.rfind('\n').map_or(0, |newline| newline + 1);
        let row = before.matches('\n').count();
        let column = before[start..].chars().count();
        let mut text = format!("ERROR: <input>:{}:{}: {}", row + 1, column + 1, excerpt(message));
        if let Some(line) = source[start..].lines().next().filter(|line| line.len() <= MAX_EXCERPT_BYTES) {
            text.push_str(&format!("\n | {line}\n | {}^", ".".repeat(column)));
        }
        Self(text)
    }
}

/// Why an evaluation has no result.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EvalError {
    /// An error of CEL, such as a missing key. `&&`, `||`, `all` and `exists` can absorb it.
    #[error("{0}")]
    Failed(String),
    /// This expression costs too much.
    #[error("operation cancelled: actual cost limit exceeded")]
    CostLimit,
    /// The expressions that share the budget cost too much together.
    #[error("validation failed due to running out of cost budget, no further validation rules will be run")]
    BudgetExhausted,
}

pub(crate) type EvalResult<T> = Result<T, EvalError>;

impl EvalError {
    pub(crate) fn failed(message: &str) -> Self {
        Self::Failed(excerpt(message).to_owned())
    }

    pub(crate) fn with_subject(message: &str, subject: &str) -> Self {
        Self::Failed(format!("{message}: {}", excerpt(subject)))
    }

    pub(crate) fn no_overload() -> Self {
        Self::failed("no such overload")
    }
}

fn excerpt(text: &str) -> &str {
    &text[..text.floor_char_boundary(MAX_EXCERPT_BYTES)]
}
