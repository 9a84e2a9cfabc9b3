//! Parses the resource arguments of a command: `TYPE`, `TYPE NAME…`, `TYPE/NAME…`, `TYPE,TYPE` or `all`.

use anyhow::{Result, anyhow, bail};
use xebec_kinds::resource::Resource;
use xebec_kinds::resource_table;

/// The kinds that `all` selects, as in kubectl.
const ALL_KINDS: &[&str] = &[
    "pods",
    "replicationcontrollers",
    "services",
    "daemonsets.apps",
    "deployments.apps",
    "replicasets.apps",
    "statefulsets.apps",
    "horizontalpodautoscalers.autoscaling",
    "cronjobs.batch",
    "jobs.batch",
];

/// A kind with the names of its objects. No names select all objects.
#[derive(Clone)]
pub(crate) struct ResourceArg {
    pub(crate) resource: &'static Resource,
    pub(crate) names: Vec<String>,
}

/// The words of resource arguments that name a kind.
pub(crate) fn kind_words(words: &[String]) -> Vec<&str> {
    if words.iter().any(|word| word.contains('/')) {
        return words.iter().filter_map(|word| Some(word.split_once('/')?.0)).collect();
    }
    words.iter().take(1).flat_map(|list| list.split(',')).filter(|word| *word != "all").collect()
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
    if resources.len() > 1 && !names.is_empty() && first == "all" {
        bail!("`all` takes no names: use TYPE/NAME for each object");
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
    let mut resources: Vec<&'static Resource> = Vec::new();
    for word in list.split(',').filter(|word| !word.is_empty()) {
        let words = if word == "all" { ALL_KINDS } else { &[word] };
        for word in words {
            let resource = resolve_among(word, custom)?;
            if !resources.iter().any(|known| std::ptr::eq(*known, resource)) {
                resources.push(resource);
            }
        }
    }
    Ok(resources)
}

/// Like [`resolve_kind`], with the `custom` kinds after the built-in ones.
pub(crate) fn resolve_among(word: &str, custom: &[&'static Resource]) -> Result<&'static Resource> {
    let name = word.to_ascii_lowercase();
    resolve_kind(word)
        .or_else(|unknown| custom.iter().copied().find(|row| row.is_named(&name)).ok_or(unknown))
}

/// Resolves a built-in kind by its name, short name or `NAME.GROUP`.
pub(crate) fn resolve_kind(word: &str) -> Result<&'static Resource> {
    resource_table::resolve(word).map(AsRef::as_ref).ok_or_else(|| {
        let similar = resource_table::all().iter().find(|resource| {
            let similar = |name: &str| is_typo(name, &word.to_ascii_lowercase());
            similar(resource.plural()) || similar(resource.singular())
        });
        let hint =
            similar.map(|resource| format!(" (did you mean {:?}?)", resource.plural())).unwrap_or_default();
        anyhow!("unknown kind {word:?}{hint}: `xctl api-resources` lists all kinds")
    })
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
