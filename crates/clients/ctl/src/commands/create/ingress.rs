//! `create ingress`: builds rules from HOST/PATH=SERVICE:PORT. A path that ends with `*` is a prefix match.

use std::collections::BTreeSet;

use anyhow::{Result, anyhow, bail};
use clap::Args;
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_model::ingress::spec;
use xebec_model::{IngressRule, IngressTls, ingress_rule, ingress_tls, object};

use super::{group_in_order, new_object};
use crate::cli::dry_run_output::DryRunOutputArgs;
use crate::cli::pairs::parse_pairs;

#[derive(Args)]
pub(crate) struct IngressArgs {
    /// The name of the new object
    pub(crate) name: String,
    /// HOST/PATH=SERVICE:PORT; append ,tls or ,tls=SECRET for HTTPS; /* matches every path
    #[arg(long, value_name = "RULE", required_unless_present = "default_backend")]
    pub(crate) rule: Vec<String>,
    /// The backend for requests that match no rule
    #[arg(long, value_name = "SERVICE:PORT")]
    pub(crate) default_backend: Option<String>,
    /// The IngressClass (default: the cluster's default class)
    #[arg(long, value_name = "NAME")]
    pub(crate) class: Option<String>,
    /// An annotation for the Ingress
    #[arg(long, value_name = "KEY=VALUE")]
    pub(crate) annotation: Vec<String>,
    #[command(flatten)]
    pub(crate) output_args: DryRunOutputArgs,
}

/// A parsed `--rule` argument.
#[derive(Debug, PartialEq)]
struct RuleArg {
    host: String,
    path: Value,
    /// The Secret of the certificate, or `""` for the default certificate. `None` without TLS.
    tls: Option<String>,
}

/// Builds the Ingress.
pub(super) fn build_ingress(args: &IngressArgs) -> Result<Object> {
    let rules = args.rule.iter().map(|text| parse_rule(text)).collect::<Result<Vec<_>>>()?;
    let mut object = new_object("networking.k8s.io/v1", "Ingress", &args.name);
    for (key, value) in parse_pairs("--annotation", "KEY=VALUE", &args.annotation)? {
        object::metadata::ANNOTATIONS.insert(&mut object, key, value);
    }
    if let Some(class) = &args.class {
        spec::INGRESS_CLASS_NAME.set(&mut object, class);
    }
    if let Some(text) = &args.default_backend {
        let backend =
            parse_backend(text).ok_or_else(|| anyhow!("--default-backend {text}: expected SERVICE:PORT"))?;
        spec::DEFAULT_BACKEND.set(&mut object, backend);
    }
    spec::RULES.set_or_omit(&mut object, rules_by_host(&rules));
    spec::TLS.set_or_omit(&mut object, tls_entries(&rules));
    Ok(object)
}

fn parse_rule(text: &str) -> Result<RuleArg> {
    let syntax_error =
        || anyhow!("--rule {text}: expected HOST/PATH=SERVICE:PORT, such as example.com/*=web:80,tls");
    let (host_and_path, rest) = text.split_once('=').ok_or_else(syntax_error)?;
    let (target, tls) = rest.split_once(',').map_or((rest, None), |(target, tls)| (target, Some(tls)));
    let at = host_and_path.find('/').ok_or_else(syntax_error)?;
    let (host, path) = host_and_path.split_at(at);
    let (path, path_type) = path.strip_suffix('*').map_or((path, "Exact"), |path| (path, "Prefix"));
    let backend = parse_backend(target).ok_or_else(syntax_error)?;
    let tls = match tls {
        None => None,
        Some("tls") => Some(String::new()),
        Some(tls) => match tls.split_once('=') {
            Some(("tls", secret)) => Some(secret.to_owned()),
            _ => bail!(syntax_error()),
        },
    };
    Ok(RuleArg {
        host: host.to_owned(),
        path: json!({"path": path, "pathType": path_type, "backend": backend}),
        tls,
    })
}

/// Parses SERVICE:PORT. The port is a number or a name.
fn parse_backend(text: &str) -> Option<Value> {
    let (service, port) =
        text.split_once(':').filter(|(service, port)| !service.is_empty() && !port.is_empty())?;
    let port = port.parse::<u16>().map_or_else(|_| json!({"name": port}), |number| json!({"number": number}));
    Some(json!({"service": {"name": service, "port": port}}))
}

/// Groups the paths by host, in the order of the arguments.
fn rules_by_host(rules: &[RuleArg]) -> Vec<IngressRule> {
    let hosts = group_in_order(rules.iter().map(|rule| (rule.host.as_str(), rule.path.clone())));
    let entry = |(host, paths): (&str, Vec<Value>)| {
        let mut entry = IngressRule::default();
        ingress_rule::HOST.set_or_omit(&mut entry, host);
        ingress_rule::http::PATHS.set(&mut entry, paths);
        entry
    };
    hosts.into_iter().map(entry).collect()
}

/// Groups the hosts by certificate.
fn tls_entries(rules: &[RuleArg]) -> Vec<IngressTls> {
    let secrets =
        group_in_order(rules.iter().filter_map(|rule| Some((rule.tls.as_deref()?, rule.host.as_str()))));
    let entry = |(secret, mut hosts): (&str, Vec<&str>)| {
        let mut seen = BTreeSet::new();
        hosts.retain(|host| !host.is_empty() && seen.insert(*host));
        let mut entry = IngressTls::default();
        ingress_tls::HOSTS.set_or_omit(&mut entry, hosts);
        ingress_tls::SECRET_NAME.set_or_omit(&mut entry, secret);
        entry
    };
    secrets.into_iter().map(entry).collect()
}
