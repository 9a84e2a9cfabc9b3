//! [`ImageAudience`]: whose pods may run an image that the node has.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

/// Who has shown the right to an image. A pod of any other namespace must pull it, which downloads nothing again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ImageAudience {
    /// It was imported, or pulled without the credentials of a pod.
    Everybody,
    /// The registry has accepted the credentials of these namespaces.
    Namespaces(BTreeSet<String>),
}

impl ImageAudience {
    /// Whether the pods of a namespace may run the image.
    #[must_use]
    pub fn includes(&self, namespace: &str) -> bool {
        match self {
            Self::Everybody => true,
            Self::Namespaces(namespaces) => namespaces.contains(namespace),
        }
    }
}

/// Nobody.
impl Default for ImageAudience {
    fn default() -> Self {
        Self::Namespaces(BTreeSet::new())
    }
}

/// The union.
impl FromIterator<Self> for ImageAudience {
    fn from_iter<I: IntoIterator<Item = Self>>(audiences: I) -> Self {
        let mut all = BTreeSet::new();
        for audience in audiences {
            match audience {
                Self::Everybody => return Self::Everybody,
                Self::Namespaces(namespaces) => all.extend(namespaces),
            }
        }
        Self::Namespaces(all)
    }
}
