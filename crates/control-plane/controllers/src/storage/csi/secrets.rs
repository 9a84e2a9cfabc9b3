//! The Secret that goes with a call. Its values reach the driver and nothing else.

use std::cmp::Reverse;

use xebec_model::{SecretReference, secret, secret_reference};

use super::CsiView;
use super::call::{CallFailure, StringMap};
use crate::resources::SECRETS;

/// The data of a Secret. It has no `Debug`, so that it cannot be logged.
#[derive(Default)]
pub struct CallSecrets(StringMap);

impl CallSecrets {
    /// Reads the Secret of a `SecretReference`, if there is one.
    pub(super) fn read(view: &dyn CsiView, reference: Option<&SecretReference>) -> Result<Self, CallFailure> {
        let Some(reference) = reference else { return Ok(Self::default()) };
        let namespace = secret_reference::NAMESPACE.get(reference);
        let name = secret_reference::NAME.get(reference);
        let missing = || CallFailure::invalid(format!("Secret {namespace}/{name} does not exist: create it"));
        let stored = view.find(SECRETS, namespace, name).ok_or_else(missing)?;
        let data = secret::DATA.get(&stored);
        let decode = |key: &str| {
            let text = data.get(key).and_then(|bytes| String::from_utf8(bytes).ok());
            let problem =
                format!("the key {key:?} of Secret {namespace}/{name} is not UTF-8, as CSI requires");
            Ok((key.to_owned(), text.ok_or(CallFailure::invalid(problem))?))
        };
        data.keys().map(decode).collect::<Result<_, _>>().map(Self)
    }

    /// The keys and values for the request.
    #[must_use]
    pub fn expose(&self) -> StringMap {
        self.0.clone()
    }

    /// Removes the values from a message, because drivers quote the commands that have failed.
    #[must_use]
    pub fn redact(&self, message: &str) -> String {
        let mut values: Vec<&str> = self.0.values().map(|it| it.trim()).filter(|it| !it.is_empty()).collect();
        // One value may be a part of another.
        values.sort_by_key(|value| Reverse(value.len()));
        values.iter().fold(message.to_owned(), |message, value| message.replace(value, "***"))
    }
}
