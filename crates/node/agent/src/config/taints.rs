//! The taints with which a node registers.

use xebec_apimachinery::name;
use xebec_json::json;
use xebec_model::{TaintEffect, TaintSpec, taint_spec};

/// Reads taints of the form `KEY[=VALUE]:EFFECT`. The API would refuse the Node for an invalid one at every attempt.
pub(crate) fn parse_all(texts: &[String]) -> Result<Vec<TaintSpec>, String> {
    let mut taints: Vec<TaintSpec> = Vec::new();
    for text in texts {
        let taint = parse(text).map_err(|why| format!("taints: {text:?}: {why}"))?;
        let identity = |it: &TaintSpec| it.to_taint().map(|it| (it.key, it.effect));
        if taints.iter().any(|earlier| identity(earlier) == identity(&taint)) {
            return Err(format!(
                "taints: {text:?} has the key and the effect of an earlier one: remove either"
            ));
        }
        taints.push(taint);
    }
    Ok(taints)
}

fn parse(text: &str) -> Result<TaintSpec, String> {
    let parts = text.rsplit_once(':').and_then(|(rest, effect)| Some((rest, TaintEffect::parse(effect)?)));
    let (rest, effect) =
        parts.ok_or("expected KEY[=VALUE]:EFFECT, with NoSchedule, PreferNoSchedule or NoExecute")?;
    let (key, value) = rest.split_once('=').unwrap_or((rest, ""));
    name::qualified(key).map_err(|why| format!("its key: {why}"))?;
    name::label_value(value).map_err(|why| format!("its value: {why}"))?;
    let mut taint = TaintSpec::from(json!({"key": key, "effect": effect}));
    taint_spec::VALUE.set_or_omit(&mut taint, value);
    Ok(taint)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_taints_that_the_api_takes_are_read() {
        let parse = |texts: &str| parse_all(&Vec::from_iter(texts.split(',').map(str::to_owned)));
        assert_eq!(
            json!(parse("a.io/gpu=yes:NoSchedule,a.io/gpu:NoExecute").expect("valid")),
            json!([{"key": "a.io/gpu", "value": "yes", "effect": "NoSchedule"}, {"key": "a.io/gpu", "effect": "NoExecute"}])
        );
        for invalid in ["a", "a:Never", ":NoSchedule", "a=b c:NoSchedule", "a=1:NoSchedule,a=2:NoSchedule"] {
            assert!(parse(invalid).expect_err(invalid).starts_with("taints: "));
        }
    }
}
