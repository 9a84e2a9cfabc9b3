//! [`NameClaims`]: which definition holds each name of a group.

use std::collections::BTreeMap;

use xebec_kinds::resource_table;
use xebec_model::{CustomResourceDefinitionNames, custom_resource_definition_names as names};

/// Names conflict only within their class.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum NameClass {
    /// Plurals, singulars and short names.
    Resource,
    /// Kinds and list kinds.
    Kind,
}

/// The holder of each name: the name of a definition, or `""` for the server.
pub(super) struct NameClaims(BTreeMap<(NameClass, String), String>);

impl NameClaims {
    /// The plurals and kinds that the server itself has in a group.
    pub(super) fn built_in(group: &str) -> Self {
        let rows = resource_table::served().filter(|row| row.group() == group);
        let names = rows.flat_map(|row| [(NameClass::Resource, row.plural()), (NameClass::Kind, row.kind())]);
        Self(names.map(|(class, name)| ((class, name.to_owned()), String::new())).collect())
    }

    /// Gives `holder` those of `names` that are free.
    pub(super) fn add(&mut self, holder: &str, names: &CustomResourceDefinitionNames) {
        for (class, name, _) in each_name(names) {
            self.0.entry((class, name.to_owned())).or_insert_with(|| holder.to_owned());
        }
    }

    /// The reason for the condition, and the first of `names` that another holder has.
    pub(super) fn find_conflict<'a>(
        &self,
        holder: &str,
        names: &'a CustomResourceDefinitionNames,
    ) -> Option<(&'static str, &'a str)> {
        each_name(names).find_map(|(class, name, reason)| {
            let other = self.0.get(&(class, name.to_owned()))?;
            (other != holder).then_some((reason, name))
        })
    }
}

/// Each name with its class and the reason for a conflict over it.
fn each_name(names: &CustomResourceDefinitionNames) -> impl Iterator<Item = (NameClass, &str, &'static str)> {
    let single = [
        (NameClass::Resource, names::PLURAL.get(names), "PluralConflict"),
        (NameClass::Kind, names::KIND.get(names), "KindConflict"),
        (NameClass::Kind, names::LIST_KIND.get(names), "ListKindConflict"),
        (NameClass::Resource, names::SINGULAR.get(names), "SingularConflict"),
    ];
    let short = names::SHORT_NAMES.get(names).map(|name| (NameClass::Resource, name, "ShortNamesConflict"));
    single.into_iter().chain(short).filter(|(_, name, _)| !name.is_empty())
}
