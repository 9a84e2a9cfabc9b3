//! Parses the query of a request as Kubernetes does.

use http::Uri;
use xebec_apimachinery::error::ApiError;

use crate::request::option_parsing::invalid;

/// The names and values of the query, in order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Query(Vec<(String, String)>);

impl Query {
    /// The query of a URI.
    #[must_use]
    pub fn from_uri(uri: &Uri) -> Self {
        let pairs = form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes());
        Self(pairs.into_owned().collect())
    }

    /// The first value of a parameter, or `""`.
    #[must_use]
    pub fn get(&self, name: &str) -> &str {
        self.first(name).unwrap_or_default()
    }

    /// Whether a parameter exists, with or without a value.
    #[must_use]
    pub fn has(&self, name: &str) -> bool {
        self.first(name).is_some()
    }

    /// The first value of a parameter, which may be empty.
    pub(super) fn first(&self, name: &str) -> Option<&str> {
        self.0.iter().find(|(found, _)| found == name).map(|(_, value)| value.as_str())
    }

    /// Removes all values of a parameter.
    pub(super) fn remove(&mut self, name: &str) {
        self.0.retain(|(found, _)| found != name);
    }

    /// All values of a parameter.
    pub fn all<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        self.0.iter().filter(move |(found, _)| found == name).map(|(_, value)| value.as_str())
    }

    /// A boolean parameter: true if it exists and is neither `false` nor `0`.
    #[must_use]
    pub fn flag(&self, name: &str) -> bool {
        self.has(name) && !matches!(self.get(name).to_ascii_lowercase().as_str(), "false" | "0")
    }

    /// An optional boolean parameter.
    #[must_use]
    pub fn optional_flag(&self, name: &str) -> Option<bool> {
        self.has(name).then(|| self.flag(name))
    }

    /// Like [`Query::number`], for a parameter whose negative values all mean `if_negative`.
    pub(super) fn number_or(&self, name: &str, if_negative: u64) -> Result<Option<u64>, ApiError> {
        if self.get(name).parse::<i64>().is_ok_and(i64::is_negative) {
            return Ok(Some(if_negative));
        }
        self.number(name)
    }

    /// A numeric parameter, or `None` if it is missing.
    ///
    /// # Errors
    /// `Invalid`, with the name of the parameter.
    pub fn number(&self, name: &str) -> Result<Option<u64>, ApiError> {
        match self.first(name) {
            None => Ok(None),
            Some(text) => match text.parse() {
                Ok(number) => Ok(Some(number)),
                Err(_) => {
                    let detail = format!("Invalid value: {text:?}: must be a non-negative integer");
                    Err(invalid(name, detail))
                }
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parameters_are_read() {
        let uri: Uri = "/x?watch=1&labelSelector=a%3Db%2Cc+d&off=False&bare&limit=500&command=a&command=b"
            .parse()
            .expect("a target");
        let query = Query::from_uri(&uri);
        assert_eq!(query.get("labelSelector"), "a=b,c d");
        assert!(query.flag("watch") && query.flag("bare") && !query.flag("off") && !query.flag("none"));
        assert_eq!((query.optional_flag("off"), query.optional_flag("none")), (Some(false), None));
        assert_eq!(query.number("limit"), Ok(Some(500)));
        assert_eq!(query.number("none"), Ok(None));
        assert_eq!(query.all("command").collect::<Vec<_>>(), ["a", "b"]);
        let error = query.number("off").expect_err("no number");
        assert!(error.message.contains("off: Invalid value: \"False\""), "{}", error.message);
    }
}
