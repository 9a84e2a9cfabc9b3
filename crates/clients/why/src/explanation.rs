//! An explanation: reasons and fixes, each a sentence. The first reason is the cause, and the first
//! fix resolves it. Together they form the first sentence of the paragraph.

use std::fmt::Display;

use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};

use crate::evidence::cluster_facts::LogKey;
use crate::wording::{kind_and_name, uncapitalized};

/// Whether an object is in the desired state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ObjectHealth {
    /// Nothing speaks against it.
    Healthy,
    /// Nothing proves a failure, but the first reason says why it may not work.
    Doubtful,
    /// The first reason says why it fails.
    Unhealthy,
}

/// Explains the state of an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Explanation {
    /// `Pod/web`.
    pub subject: String,
    /// Whether the object is in the desired state.
    pub health: ObjectHealth,
    /// Sentences: the cause, the evidence, and the effects.
    pub reasons: Vec<String>,
    /// Sentences that each describe a fix. The first one resolves the cause.
    pub fixes: Vec<String>,
    /// A container log that is not among the facts and that would improve the explanation.
    pub missing_log: Option<LogKey>,
    /// The revision of the recent change that a reason names, unless that change was itself an undo.
    pub suspect_revision: Option<u64>,
}

impl Explanation {
    /// Creates an explanation of a healthy object. `summary` is as for [`Self::unhealthy`].
    pub(crate) fn healthy(subject: &Object, summary: impl Display) -> Self {
        Self { health: ObjectHealth::Healthy, ..Self::unhealthy(subject, summary) }
    }

    /// Creates an explanation of an object with a problem. Its first sentence starts with the kind and the
    /// name of the object, and `summary` is the rest of it: `is not ready.`
    pub(crate) fn unhealthy(subject: &Object, summary: impl Display) -> Self {
        Self::from_sentence(subject, format!("{} {summary}", kind_and_name(subject)))
    }

    /// Like [`Self::unhealthy`], for a first sentence that starts otherwise.
    pub(crate) fn from_sentence(subject: &Object, sentence: String) -> Self {
        Self {
            subject: format!("{}/{}", subject.kind(), subject.name()),
            health: ObjectHealth::Unhealthy,
            reasons: vec![sentence],
            fixes: Vec::new(),
            missing_log: None,
            suspect_revision: None,
        }
    }

    /// Makes this the explanation of another object, with the same sentences.
    pub(crate) fn about(self, subject: &Object) -> Self {
        Self { subject: format!("{}/{}", subject.kind(), subject.name()), ..self }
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
    pub(crate) fn reason_if_some(mut self, sentence: Option<String>) -> Self {
        self.reasons.extend(sentence);
        self
    }

    /// Adds a fix, unless it is already listed.
    pub(crate) fn fix(mut self, sentence: impl Into<String>) -> Self {
        let sentence = sentence.into();
        if !self.fixes.contains(&sentence) {
            self.fixes.push(sentence);
        }
        self
    }

    /// Adds a clause about something that may be wrong. It takes the place of a plain "is healthy".
    pub(crate) fn with_doubt(mut self, clause: &str, fix: impl Into<String>) -> Self {
        if self.is_healthy() && self.fixes.is_empty() {
            self.reasons[0] = format!("{} is up, but {clause}.", self.subject.replacen('/', " ", 1));
            self.health = ObjectHealth::Doubtful;
        } else {
            self.reasons.push(format!("Also, {clause}."));
        }
        self.fix(fix)
    }

    /// Puts the explanation of the underlying cause first. The previous reasons become its effects.
    pub(crate) fn caused_by(self, cause: Self) -> Self {
        let Self { reasons: effects, fixes, missing_log, .. } = self;
        let mut reasons = cause.reasons;
        for (index, effect) in effects.into_iter().enumerate() {
            reasons.push(if index == 0 { format!("As a result, {effect}") } else { effect });
        }
        let missing_log = missing_log.or(cause.missing_log);
        let combined = Self { reasons, fixes: cause.fixes, missing_log, ..self };
        fixes.into_iter().fold(combined, Self::fix)
    }

    /// Adds the reasons and fixes of another explanation.
    pub(crate) fn merge(mut self, other: Self) -> Self {
        self.reasons.extend(other.reasons);
        self.missing_log = self.missing_log.or(other.missing_log);
        other.fixes.into_iter().fold(self, Self::fix)
    }

    /// Whether nothing proves a failure. A doubt does not.
    pub fn is_healthy(&self) -> bool {
        self.health != ObjectHealth::Unhealthy
    }

    /// Formats the explanation as one paragraph, which starts with the cause and its fix.
    pub fn paragraph(&self) -> String {
        let mut sentences = self.reasons.clone();
        let mut fixes = self.fixes.iter();
        if self.health != ObjectHealth::Healthy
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
        // Unchecked keys: the output of `xctl why`.
        json!({
            "subject": self.subject, "healthy": self.is_healthy(), "reasons": self.reasons, "fixes": self.fixes,
        })
    }
}
