//! An explanation: reasons and fixes, each a sentence. The first reason is the cause, and the first
//! fix resolves it. Together they form the first sentence of the paragraph.

use serde_json::{Value, json};
use xebec_api::object::Object;

use crate::evidence::cluster_facts::LogKey;
use crate::wording::uncapitalized;

/// Explains the state of an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Explanation {
    /// `Pod/web`.
    pub subject: String,
    /// Whether the object is in the desired state.
    pub healthy: bool,
    /// Sentences: the cause, the evidence, and the effects.
    pub reasons: Vec<String>,
    /// Sentences that each describe a fix. The first one resolves the cause.
    pub fixes: Vec<String>,
    /// A container log that is not among the facts and that would improve the explanation.
    pub missing_log: Option<LogKey>,
}

impl Explanation {
    /// Creates an explanation of a healthy object.
    pub(crate) fn healthy(subject: &Object, sentence: impl Into<String>) -> Self {
        Self { healthy: true, ..Self::unhealthy(subject, sentence) }
    }

    /// Creates an explanation of an object with a problem.
    pub(crate) fn unhealthy(subject: &Object, sentence: impl Into<String>) -> Self {
        Self {
            subject: format!("{}/{}", subject.kind(), subject.name()),
            healthy: false,
            reasons: vec![sentence.into()],
            fixes: Vec::new(),
            missing_log: None,
        }
    }

    /// Adds a reason: evidence or further information.
    pub(crate) fn reason(mut self, sentence: impl Into<String>) -> Self {
        self.reasons.push(sentence.into());
        self
    }

    /// Appends the cause to the first reason as a subordinate clause.
    pub(crate) fn append_clause(mut self, clause: &str) -> Self {
        let summary = self.reasons[0].trim_end_matches('.');
        self.reasons[0] = format!("{summary} because {clause}.");
        self
    }

    /// Like [`Self::reason`], if there is a sentence.
    pub(crate) fn reason_if_some(self, sentence: Option<String>) -> Self {
        match sentence {
            Some(sentence) => self.reason(sentence),
            None => self,
        }
    }

    /// Adds a fix, unless it is already listed.
    pub(crate) fn fix(mut self, sentence: impl Into<String>) -> Self {
        let sentence = sentence.into();
        if !self.fixes.contains(&sentence) {
            self.fixes.push(sentence);
        }
        self
    }

    /// Puts the explanation of the underlying cause first. The previous reasons become its effects.
    pub(crate) fn caused_by(self, cause: Self) -> Self {
        let Self { subject, healthy, reasons: effects, fixes, missing_log } = self;
        let mut reasons = cause.reasons;
        for (index, effect) in effects.into_iter().enumerate() {
            reasons.push(if index == 0 { format!("As a result, {effect}") } else { effect });
        }
        let missing_log = missing_log.or(cause.missing_log);
        let combined = Self { subject, healthy, reasons, fixes: cause.fixes, missing_log };
        fixes.into_iter().fold(combined, Self::fix)
    }

    /// Adds the reasons and fixes of another explanation.
    pub(crate) fn merge(mut self, other: Self) -> Self {
        self.reasons.extend(other.reasons);
        self.missing_log = self.missing_log.or(other.missing_log);
        other.fixes.into_iter().fold(self, Self::fix)
    }

    /// Formats the explanation as one paragraph, which starts with the cause and its fix.
    pub fn paragraph(&self) -> String {
        let mut sentences = self.reasons.clone();
        let mut fixes = self.fixes.iter();
        if !self.healthy
            && let Some((cause, fix)) = sentences.first_mut().zip(self.fixes.first())
        {
            *cause = format!("{}; {}", cause.trim_end_matches('.'), uncapitalized(fix));
            fixes.next();
        }
        sentences.extend(fixes.cloned());
        sentences.join(" ")
    }

    /// The explanation as JSON, for programs.
    pub fn to_json(&self) -> Value {
        json!({
            "subject": self.subject, "healthy": self.healthy, "reasons": self.reasons, "fixes": self.fixes,
        })
    }
}
