//! Finds the name or labels that are most similar to the given ones, for suggestions.

use xebec_apimachinery::object::Object;

use crate::wording::label_pairs;

/// The minimum similarity, from 0 to 1, of a suggestion.
const MIN_SIMILARITY: f64 = 0.6;

/// Returns the most similar name, if any is similar enough.
pub fn similar_name<'a>(input: &str, names: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let scored = names.into_iter().map(|name| (similarity(input, name), name));
    let (score, best) = scored.max_by(|(a, a_name), (b, b_name)| a.total_cmp(b).then(b_name.cmp(a_name)))?;
    (score >= MIN_SIMILARITY).then_some(best)
}

/// The similarity of two words, from 0 to 1. A prefix counts as similar.
fn similarity(a: &str, b: &str) -> f64 {
    let (short, long) = if a.len() < b.len() { (a, b) } else { (b, a) };
    let prefix_score = if !short.is_empty() && long.starts_with(short) { MIN_SIMILARITY } else { 0.0 };
    strsim::normalized_damerau_levenshtein(a, b).max(prefix_score)
}

/// Returns the labels that are most similar to a selector, formatted as `app=web`, and the names of
/// the objects that have them. `None` if there are no similar labels.
pub(crate) fn similar_labels(
    selector: &[(&str, &str)],
    objects: &[&Object],
) -> Option<(String, Vec<String>)> {
    let scored = objects.iter().map(|object| (score(selector, object), object));
    let scored = scored.filter(|(score, _)| *score > 0.0);
    let (_, best) =
        scored.max_by(|(a, one), (b, other)| a.total_cmp(b).then(other.name().cmp(one.name())))?;
    let nearest = nearest_pairs(selector, best);
    let has_labels =
        |object: &&Object| nearest.iter().all(|pair| object.labels().any(|label| label == *pair));
    let names = objects.iter().copied().filter(has_labels).map(|object| object.name().to_owned()).collect();
    Some((label_pairs(&nearest).join(","), names))
}

/// The summed similarity of an object's labels to each pair of a selector.
fn score(selector: &[(&str, &str)], object: &Object) -> f64 {
    let pair = |(key, value): &(&str, &str)| best_pair(key, value, object).map_or(0.0, |(score, _)| score);
    let scores: Vec<f64> = selector.iter().map(pair).collect();
    if scores.iter().all(|score| *score < MIN_SIMILARITY) { 0.0 } else { scores.iter().sum() }
}

fn best_pair<'a>(key: &str, value: &str, object: &'a Object) -> Option<(f64, (&'a str, &'a str))> {
    let scored = object.labels().map(|(name, text)| {
        // An application has the same name under `app`, `name` and `app.kubernetes.io/name`.
        let is_same_name = text == value && value.len() > 2 && value.parse::<bool>().is_err();
        let least = if is_same_name { MIN_SIMILARITY } else { 0.0 };
        ((similarity(key, name) * similarity(value, text)).max(least), (name, text))
    });
    scored.max_by(|(a, _), (b, _)| a.total_cmp(b))
}

/// The most similar label for each pair of the selector.
fn nearest_pairs<'a>(selector: &[(&str, &str)], object: &'a Object) -> Vec<(&'a str, &'a str)> {
    let nearest = selector.iter().filter_map(|(key, value)| best_pair(key, value, object));
    let mut pairs: Vec<(&str, &str)> = Vec::new();
    for (_, pair) in nearest {
        if !pairs.contains(&pair) {
            pairs.push(pair);
        }
    }
    pairs
}

#[cfg(test)]
mod tests {
    use xebec_json::json;

    use super::*;

    fn pod(name: &str, labels: &xebec_json::Value) -> Object {
        let mut pod = Object::default();
        pod.set(&["metadata"], json!({"name": name, "labels": labels}));
        pod
    }

    #[test]
    fn suggests_only_similar_names_and_labels() {
        assert_eq!(similar_name("websiet", ["webshop", "website", "api"]), Some("website"));
        assert_eq!(similar_name("web", ["website", "db"]), Some("website"));
        assert_eq!(similar_name("shop", ["db"]), None);
        let pods = [
            pod("w1", &json!({"app": "web", "tier": "front"})),
            pod("w2", &json!({"app": "web", "tier": "back"})),
            pod("db", &json!({"role": "db"})),
        ];
        let pods: Vec<&Object> = pods.iter().collect();
        let found = |selector: &[(&str, &str)]| similar_labels(selector, &pods);
        assert_eq!(found(&[("app", "wbe")]), Some(("app=web".into(), vec!["w1".into(), "w2".into()])));
        assert_eq!(
            found(&[("app", "web"), ("tier", "bakc")]),
            Some(("app=web,tier=back".into(), vec!["w2".into()]))
        );
        assert_eq!(found(&[("ap", "web")]), Some(("app=web".into(), vec!["w1".into(), "w2".into()])));
        assert_eq!(found(&[("name", "web")]), Some(("app=web".into(), vec!["w1".into(), "w2".into()])));
        assert_eq!(found(&[("example.com/x", "y")]), None);
    }
}
