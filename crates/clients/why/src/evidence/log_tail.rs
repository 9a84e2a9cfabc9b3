//! The last lines of a container's log. If the log is not among the facts, the termination message
//! is used instead, and the explanation requests the log.

use xebec_apimachinery::object::Object;
use xebec_model::container_state_terminated;

use super::cluster_facts::{ClusterFacts, LogKey};
use super::container::ContainerInfo;
use crate::explanation::Explanation;
use crate::wording::inline_message;

/// Whole words in lower case. `errors=0` and a field `"error":null` are none of them.
const ERROR_WORDS: [&str; 8] =
    ["error", "failed", "fatal", "refused", "denied", "forbidden", "unauthorized", "exception"];
/// How lines begin, in lower case, that follow an error and do not name it.
const AFTERMATH: [&str; 10] =
    ["at ", "... ", "from /", "node.js v", "exiting", "shutting down", "}", "see '", "run '", "try '"];
/// How the names of exceptions end, as in `KeyError: 'id'`.
const EXCEPTION_ENDINGS: [&str; 2] = ["Error: ", "Exception: "];
/// Follows the request in the common format of access logs.
const SERVER_ERROR_STATUS: &str = "\" 5";

/// The last lines of one container run.
pub(crate) struct LogTail {
    /// Empty if the container printed nothing.
    pub(crate) lines: Vec<String>,
    /// Whether the lines come from the log, not from the termination message.
    is_known: bool,
    run: LogKey,
}

/// The log of the run that ended last.
pub(crate) fn for_last_run(facts: &ClusterFacts, pod: &Object, container: &ContainerInfo<'_>) -> LogTail {
    let message =
        container.last_termination().map_or("", |ended| container_state_terminated::MESSAGE.get(ended));
    read_tail(facts, LogKey { previous: container.is_running(), ..current_run(pod, container) }, message)
}

/// The log of the current run.
pub(crate) fn for_current_run(facts: &ClusterFacts, pod: &Object, container: &ContainerInfo<'_>) -> LogTail {
    read_tail(facts, current_run(pod, container), "")
}

/// What the current run has printed in the last minute.
pub(crate) fn for_last_minute(facts: &ClusterFacts, pod: &Object, container: &ContainerInfo<'_>) -> LogTail {
    read_tail(facts, LogKey { since_seconds: Some(60), ..current_run(pod, container) }, "")
}

fn current_run(pod: &Object, container: &ContainerInfo<'_>) -> LogKey {
    LogKey {
        namespace: pod.namespace().to_owned(),
        pod: pod.name().to_owned(),
        uid: pod.uid().to_owned(),
        container: container.name().to_owned(),
        previous: false,
        since_seconds: None,
    }
}

fn read_tail(facts: &ClusterFacts, run: LogKey, termination_message: &str) -> LogTail {
    let log = facts.log(&run);
    let lines =
        log.map_or_else(|| termination_message.lines().map(str::to_owned).collect(), <[String]>::to_vec);
    LogTail { lines, is_known: log.is_some(), run }
}

impl LogTail {
    /// Whether the container certainly printed nothing.
    pub(crate) fn is_silent(&self) -> bool {
        self.is_known && self.lines.is_empty()
    }

    /// The last line, formatted as part of a sentence.
    pub(crate) fn last_line(&self) -> Option<String> {
        self.lines.last().map(|line| inline_message(line)).filter(|line| !line.is_empty())
    }

    /// Like [`Self::last_line`], but skips the frames of a stack trace and a farewell that follow an error.
    pub(crate) fn last_error(&self) -> Option<String> {
        let is_aftermath = |line: &&String| {
            let lower = line.to_lowercase();
            !has_error_word(line) && AFTERMATH.iter().any(|start| lower.starts_with(start))
        };
        let panic =
            self.lines.iter().rfind(|line| line.starts_with("panic: ") || line.starts_with("fatal error: "));
        let error = panic.or_else(|| self.lines.iter().rfind(|line| !is_aftermath(line)));
        error.map(|line| inline_message(line)).or_else(|| self.last_line())
    }

    /// Requests the log if it is unknown.
    pub(crate) fn request_log(self, explanation: Explanation) -> Explanation {
        let missing = (!self.is_known).then_some(self.run);
        Explanation { missing_log: explanation.missing_log.clone().or(missing), ..explanation }
    }
}

/// Whether a line reports an error.
pub(crate) fn has_error_word(line: &str) -> bool {
    let first_word = line.split_inclusive(' ').next().unwrap_or_default();
    if EXCEPTION_ENDINGS.iter().any(|ending| first_word.ends_with(ending) && first_word.len() > ending.len())
    {
        return true;
    }
    let line = line.to_lowercase();
    let is_empty_field = |rest: &str| {
        let value = rest.trim_start_matches('"').strip_prefix([':', '=']).map(str::trim_start);
        value.is_some_and(|value| {
            ["0", "null", "nil", "<nil>", "false", "\"\""].iter().any(|it| value.starts_with(it))
        })
    };
    ERROR_WORDS.iter().flat_map(|word| line.match_indices(word)).any(|(start, word)| {
        let before = &line[..start];
        let after = &line[start + word.len()..];
        let is_word = !before.ends_with(char::is_alphanumeric) && !after.starts_with(char::is_alphanumeric);
        is_word && !before.ends_with(" 0 ") && !is_empty_field(after)
    })
}

/// Whether a line of an access log has a status of 500 or more.
pub(crate) fn is_failed_request(line: &str) -> bool {
    let after_version =
        line.split_once(" HTTP/").map(|(_, rest)| rest.trim_start_matches(['0', '1', '2', '.']));
    after_version.is_some_and(|rest| rest.starts_with(SERVER_ERROR_STATUS))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_count_of_no_errors_is_no_error() {
        for line in [
            "request failed",
            "level=error msg=oops",
            "ERROR: 401 Unauthorized",
            r#"{"error":"timeout"}"#,
            "KeyError: 'id'",
        ] {
            assert!(has_error_word(line), "{line}");
        }
        for line in [
            "errors=0",
            "sync done, failed=0",
            "7 passed, 0 failed",
            r#"{"error":null}"#,
            "GET /terror 200",
            "set failOnError: true",
        ] {
            assert!(!has_error_word(line), "{line}");
        }
    }
}
