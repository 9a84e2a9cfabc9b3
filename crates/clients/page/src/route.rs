//! The URL of a view. Nothing else selects what is shown, so every view can be reloaded and bookmarked.

use std::collections::BTreeMap;

use maud::Render;
use xebec_kinds::resource::Resource;

/// A path with parameters. An empty parameter counts as missing.
#[derive(Clone)]
pub(super) struct Route {
    pub(super) view: String,
    parameters: BTreeMap<String, String>,
}

impl Route {
    pub(super) fn parse(url: &str) -> Self {
        let (path, query) = url.split_once('?').unwrap_or((url, ""));
        // Keep only letters: the path goes into links, where `//host` would lead to another site.
        let view = path.chars().filter(char::is_ascii_alphabetic).collect();
        Self { view, parameters: form_urlencoded::parse(query.as_bytes()).into_owned().collect() }
    }

    pub(super) fn new(view: &str, namespace: &str) -> Self {
        Self::parse(view).with("ns", namespace)
    }

    pub(super) fn list(kind: &Resource, namespace: &str) -> Self {
        Self::new("list", namespace).with("kind", kind.qualified_name())
    }

    pub(super) fn object(kind: &Resource, namespace: &str, name: &str) -> Self {
        Self::new("object", namespace).with("kind", kind.qualified_name()).with("name", name)
    }

    pub(super) fn get(&self, name: &str) -> &str {
        self.parameters.get(name).map_or("", String::as_str)
    }

    pub(super) fn with(&self, name: &str, value: impl ToString) -> Self {
        let mut route = self.clone();
        route.parameters.insert(name.to_owned(), value.to_string());
        route
    }
}

impl Render for Route {
    fn render_to(&self, html: &mut String) {
        let parameters = self.parameters.iter().filter(|(_, value)| !value.is_empty());
        let query = form_urlencoded::Serializer::new(String::new()).extend_pairs(parameters).finish();
        format!("/{}?{query}", self.view).trim_end_matches('?').render_to(html);
    }
}
