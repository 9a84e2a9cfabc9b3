//! Parses the resource arguments of a command: `TYPE`, `TYPE NAME…`, `TYPE/NAME…`, `TYPE,TYPE` or a
//! category such as `all`.

use std::collections::BTreeSet;

use anyhow::{Result, anyhow, bail};
use xebec_kinds::resource::Resource;
use xebec_kinds::{category, resource_table};

/// A kind with the names of its objects. No names select all objects.
#[derive(Clone)]
pub struct ResourceArg {
    /// The kind.
    pub resource: &'static Resource,
    /// The names, in the order of the arguments.
    pub names: Vec<String>,
}

/// The words of resource arguments that name a kind or a category.
pub(crate) fn kind_words(words: &[String]) -> Vec<&str> {
    if words.iter().any(|word| word.contains('/')) {
        return words.iter().filter_map(|word| Some(word.split_once('/')?.0)).collect();
    }
    words.iter().take(1).flat_map(|list| list.split(',')).collect()
}

/// Parses resource arguments that name built-in kinds or the `custom` ones.
pub(crate) fn parse_resource_args(
    words: &[String],
    custom: &[&'static Resource],
) -> Result<Vec<ResourceArg>> {
    let Some((first, names)) = words.split_first() else {
        bail!("specify a kind, such as `pods` or `deployments`: `xctl api-resources` lists all kinds");
    };
    if words.iter().any(|word| word.contains('/')) {
        return parse_type_name_pairs(words, custom);
    }
    let resources = resolve_kinds(first, custom)?;
    if !names.is_empty() && !category_members(first, custom).is_empty() {
        bail!("`{first}` takes no names: use TYPE/NAME for each object");
    }
    Ok(resources.into_iter().map(|resource| ResourceArg { resource, names: names.to_vec() }).collect())
}

/// The objects of arguments that must name each one.
pub(crate) fn require_names(args: Vec<ResourceArg>) -> Result<Vec<(&'static Resource, String)>> {
    let mut named = Vec::new();
    for arg in args {
        if arg.names.is_empty() {
            bail!("missing {} name: expected {} NAME", arg.resource.singular(), arg.resource.singular());
        }
        named.extend(arg.names.into_iter().map(|name| (arg.resource, name)));
    }
    Ok(named)
}

fn parse_type_name_pairs(words: &[String], custom: &[&'static Resource]) -> Result<Vec<ResourceArg>> {
    let mut all: Vec<ResourceArg> = Vec::new();
    for word in words {
        let (kind, name) = word
            .split_once('/')
            .filter(|(kind, name)| !kind.is_empty() && !name.is_empty() && !name.contains('/'))
            .ok_or_else(|| {
                anyhow!("{word:?}: expected TYPE/NAME for every object, or one TYPE followed by names")
            })?;
        let resource = resolve_among(kind, custom)?;
        match all.iter_mut().find(|arg| std::ptr::eq(arg.resource, resource)) {
            Some(arg) => arg.names.push(name.to_owned()),
            None => all.push(ResourceArg { resource, names: vec![name.to_owned()] }),
        }
    }
    Ok(all)
}

fn resolve_kinds(list: &str, custom: &[&'static Resource]) -> Result<Vec<&'static Resource>> {
    let mut resources = Vec::new();
    for word in list.split(',').filter(|word| !word.is_empty()) {
        match category_members(word, custom).as_slice() {
            [] => resources.push(resolve_among(word, custom)?),
            members => resources.extend(members),
        }
    }
    Ok(first_versions(resources))
}

/// Keeps only the first row of each kind.
pub fn first_versions(mut rows: Vec<&'static Resource>) -> Vec<&'static Resource> {
    let mut seen = BTreeSet::new();
    rows.retain(|&row| seen.insert((row.group(), row.plural())));
    rows
}

/// The kinds of a category. A definition cannot turn the name of a kind into a category.
fn category_members(word: &str, custom: &[&'static Resource]) -> Vec<&'static Resource> {
    let mut members: Vec<&'static Resource> = category::built_in_members(word).map(AsRef::as_ref).collect();
    if !members.is_empty() || find_among(word, custom).is_none() {
        members.extend(custom.iter().filter(|row| category::categories(row).contains(&word)));
    }
    members
}

/// Resolves a built-in kind.
pub fn resolve_kind(word: &str) -> Result<&'static Resource> {
    resolve_among(word, &[])
}

/// Like [`find_among`], with an error that suggests a similar name.
pub fn resolve_among(word: &str, custom: &[&'static Resource]) -> Result<&'static Resource> {
    find_among(word, custom).ok_or_else(|| {
        let name = word.to_ascii_lowercase();
        let similar =
            known_rows(custom).find(|row| is_typo(row.plural(), &name) || is_typo(row.singular(), &name));
        let hint = similar.map(|row| format!(" (did you mean {:?}?)", row.plural())).unwrap_or_default();
        anyhow!("unknown kind {word:?}{hint}: `xctl api-resources` lists all kinds")
    })
}

/// Finds a built-in kind or else a `custom` one by `NAME`, `NAME.GROUP` or `NAME.VERSION.GROUP`.
pub fn find_among(word: &str, custom: &[&'static Resource]) -> Option<&'static Resource> {
    let word = word.to_ascii_lowercase();
    known_rows(custom).find(|row| row.is_named(&word)).or_else(|| {
        let (name, rest) = word.split_once('.')?;
        let (version, group) = rest.split_once('.')?;
        known_rows(custom).find(|row| row.version() == version && row.group() == group && row.is_named(name))
    })
}

/// The plural of a kind, with the group if the plural alone means a built-in kind.
pub fn distinct_plural(row: &Resource) -> String {
    let is_shadowed = row.custom.is_some() && resource_table::resolve(row.plural()).is_some();
    if is_shadowed { row.qualified_name() } else { row.plural().to_owned() }
}

fn known_rows(custom: &[&'static Resource]) -> impl Iterator<Item = &'static Resource> {
    resource_table::all_versions().map(AsRef::as_ref).chain(custom.iter().copied())
}

/// Returns whether the words differ by one letter or by two swapped letters.
fn is_typo(a: &str, b: &str) -> bool {
    strsim::osa_distance(a, b) <= 1
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse_and_format(words: &str) -> String {
        let words: Vec<String> = words.split_whitespace().map(String::from).collect();
        match parse_resource_args(&words, &[]) {
            Ok(all) => {
                let all = all.iter().map(|arg| format!("{}[{}]", arg.resource.plural(), arg.names.join(" ")));
                all.collect::<Vec<_>>().join(" ")
            }
            Err(error) => error.to_string(),
        }
    }

    #[test]
    fn parses_resource_arguments_like_kubectl() {
        assert_eq!(parse_and_format("po"), "pods[]");
        assert_eq!(parse_and_format("deploy web db"), "deployments[web db]");
        assert_eq!(parse_and_format("pod/a svc/b pods/c"), "pods[a c] services[b]");
        assert_eq!(parse_and_format("pods,svc,po"), "pods[] services[]");
        assert_eq!(parse_and_format("deployments.apps"), "deployments[]");
    }

    #[test]
    fn suggests_valid_resource_arguments() {
        let cases = [
            ("", "specify a kind, such as `pods` or `deployments`: `xctl api-resources` lists all kinds"),
            ("pdos", "unknown kind \"pdos\" (did you mean \"pods\"?): `xctl api-resources` lists all kinds"),
            ("ships", "unknown kind \"ships\": `xctl api-resources` lists all kinds"),
            ("pod/a b", "\"b\": expected TYPE/NAME for every object, or one TYPE followed by names"),
            ("all web", "`all` takes no names: use TYPE/NAME for each object"),
        ];
        for (words, expected) in cases {
            assert_eq!(parse_and_format(words), expected);
        }
    }
}
