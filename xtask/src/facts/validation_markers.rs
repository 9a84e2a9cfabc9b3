//! Translates the `+k8s:` markers, with which Kubernetes' types declare their validation, into the table's rules.
//!
//! Markers that relate a field to another one or to its old value are left to the code of `xebec-validation`.

/// The marker in a line of a comment, without the wrapper that gives its maturity.
pub(super) fn from_comment(line: &str) -> Option<&str> {
    let marker = line.trim().strip_prefix("// ").filter(|text| text.starts_with('+'))?;
    let is_wrapped = marker.starts_with("+k8s:alpha(") || marker.starts_with("+k8s:beta(");
    let marker = if is_wrapped { marker.split_once(")=")?.1 } else { marker };
    marker.split(' ').next()
}

/// The rule for a marker, such as `max-items:32` for `+k8s:maxItems=32`.
pub(super) fn rule(marker: &str) -> Option<String> {
    let marker = marker.strip_prefix("+k8s:")?;
    let (name, value) = marker.split_once('=').unwrap_or((marker, ""));
    Some(match (name, value) {
        ("required", _) => "required".to_owned(),

        ("unionMember", _) => "union".to_owned(),
        ("unique" | "listType", "set") => "unique".to_owned(),
        ("listMapKey", key) => format!("unique:{key}"),
        ("minimum", number) => format!("min:{number}"),
        ("maximum", number) => format!("max:{number}"),
        ("maxItems", number) => format!("max-items:{number}"),
        ("maxLength" | "maxBytes", number) => format!("max-bytes:{number}"),
        ("format", format) => format.trim_matches('"').trim_start_matches("k8s-").to_owned(),
        ("eachKey", inner) => format!("keys:{}", rule(inner)?),
        // A rule for a single value always applies to the items of a list.
        ("eachVal", inner) => rule(inner)?,
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn markers_become_rules() {
        for (comment, expected) in [
            ("\t// +k8s:beta(since: \"1.37\")=+k8s:maxItems=32", Some("max-items:32")),
            ("// +k8s:eachKey=+k8s:format=k8s-short-name", Some("keys:short-name")),
            ("// +k8s:ifEnabled(Gate)=+k8s:minimum=0", None),
            ("// see +k8s:required", None),
        ] {
            assert_eq!(from_comment(comment).and_then(rule).as_deref(), expected, "{comment}");
        }
    }
}
