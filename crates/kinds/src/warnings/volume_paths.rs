//! Warns about files of a volume with the same path, or with a path inside another file.

use crate::field_ref::FieldRef;

pub(super) fn check(volume: &FieldRef<'_>, warnings: &mut Vec<String>) {
    for source in ["configMap", "secret", "downwardAPI"] {
        let source = volume.key(source);
        check_paths(&source.path, &item_paths(&source), warnings);
    }
    let projected = volume.key("projected");
    let mut paths = Vec::new();
    for source in projected.items("sources") {
        if source.map().is_some_and(|source| source.values().all(serde_json::Value::is_null)) {
            warnings.push(format!("{} does not specify a source", source.path));
        }
        for kind in ["configMap", "secret", "downwardAPI"] {
            paths.extend(item_paths(&source.key(kind)));
        }
        for kind in ["serviceAccountToken", "clusterTrustBundle"] {
            paths.push(source.key(kind).text_of("path"));
        }
        for file in ["certificateChainPath", "keyPath", "credentialBundlePath"] {
            paths.push(source.key("podCertificate").text_of(file));
        }
    }
    check_paths(&projected.path, &paths, warnings);
}

fn item_paths<'a>(source: &FieldRef<'a>) -> Vec<&'a str> {
    source.items("items").iter().map(|item| item.text_of("path")).collect()
}

fn check_paths(field_path: &str, paths: &[&str], warnings: &mut Vec<String>) {
    let mut paths: Vec<&str> =
        paths.iter().map(|path| path.trim_end_matches('/')).filter(|path| !path.is_empty()).collect();
    // In this order, a directory comes directly before its contents.
    paths.sort_by(|one, other| one.split('/').cmp(other.split('/')));
    let mut directory = None;
    for path in paths {
        match directory.and_then(|directory| Some((directory, path.strip_prefix(directory)?))) {
            Some((_, "")) => {
                warnings
                    .push(format!("{field_path}: two files have the path {path:?}, and the last one wins"));
            }
            Some((directory, rest)) if rest.starts_with('/') => warnings.push(format!(
                "{field_path}: {path:?} and {directory:?} conflict: one is a parent directory of the other"
            )),
            _ => directory = Some(path),
        }
    }
}
