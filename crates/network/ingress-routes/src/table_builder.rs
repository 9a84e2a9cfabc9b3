//! Builds the ingress table. Ingresses are added by age, so that the oldest one wins a conflict. Canaries
//! come last: they get a share of another Ingress's requests, never its place.

mod entry_points;
mod host_owners;
mod path_rules;
mod protection;
mod refusals;
mod tls_hosts;

use std::borrow::Borrow;
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use xebec_apimachinery::object::{NamespacedName, Object};
use xebec_model::ingress::spec;
use xebec_model::ingress_class::{IngressDialect, served_dialect};
use xebec_model::well_known::INGRESS_CLASS;
use xebec_model::{HttpIngressPath, http_ingress_path, ingress_rule, object};
use xebec_service_routes::ServiceCatalog;

use self::entry_points::{EntryPointRules, IngressPresence};
pub use self::host_owners::{HOST_OWNERS, HostOwners, read_host_owners};
use self::path_rules::RuleKey;
use self::refusals::find_refusal_by_other;
use crate::annotations::{ForeignAnnotations, RestrictionScope};
use crate::backend::{IngressBackend, Strictness};
use crate::ingress_table::IngressTable;
use crate::nginx_annotations::{NginxAnnotations, PathSyntax, implemented_annotations};
use crate::own_service::configured_table;
use crate::pattern::PatternAllowance;
use crate::problem::{IngressProblem, ProblemReason, quoted_part};
use crate::route_policy::CanaryRule;
use crate::service_index::ServiceIndex;
use crate::traefik_annotations::EntryPoint;

/// How many problems of one Ingress are reported. Each becomes an event.
const MAX_PROBLEMS: usize = 16;
/// How many seconds an endpoint may be silent before the client gets a 504.
const READ_TIMEOUT_ANNOTATION: &str = "ingress.xebec.io/read-timeout-seconds";
/// The largest allowed value: a day.
const MAX_READ_TIMEOUT_SECONDS: u32 = 86_400;

/// The objects that the table is compiled from.
pub struct IngressSources<'a, O> {
    /// Ingresses of all namespaces and classes.
    pub ingresses: &'a [O],
    /// IngressClasses.
    pub classes: &'a [O],
    /// Services and their slices. Without slices no backend has endpoints, but the problems are the same.
    pub services: &'a ServiceCatalog,
    /// The names of the Secrets that hold a certificate, sorted.
    pub secrets: &'a [NamespacedName],
    /// The leader's record.
    pub owners: &'a HostOwners,
}

/// Builds the table from all Ingresses of this controller's classes.
#[must_use]
pub fn build_ingress_table<O: Borrow<Object>>(sources: &IngressSources<'_, O>) -> IngressTable {
    let ingresses = sources.ingresses.iter().map(Borrow::borrow);
    let mut served =
        Vec::from_iter(ingresses.filter_map(|ingress| ServedIngress::new(ingress, sources.classes)));
    served.sort_by_key(|&ServedIngress { ingress, ref annotations, .. }| {
        let created = object::metadata::CREATION_TIMESTAMP.text(ingress);
        (annotations.canary.is_some(), created, ingress.namespace(), ingress.name())
    });
    let mut table = build_for_entry_point(sources, &served, EntryPoint::Https);
    if served.iter().any(|it| it.only_entry_point.is_some()) {
        let mut plain = build_for_entry_point(sources, &served, EntryPoint::Http);
        table.backends.append(&mut plain.backends);
        table.problems.append(&mut plain.problems);
        table.for_plain_http = Some(Arc::new(plain));
    }
    table.problems.sort();
    table.problems.dedup();
    table
}

/// An Ingress of one of this controller's classes.
struct ServedIngress<'a> {
    ingress: &'a Object,
    dialect: IngressDialect,
    annotations: ForeignAnnotations<'a>,
    only_entry_point: Option<EntryPoint>,
}

impl<'a> ServedIngress<'a> {
    fn new<O: Borrow<Object>>(ingress: &'a Object, classes: &[O]) -> Option<Self> {
        let dialect = served_dialect(ingress, classes)?;
        let only_entry_point =
            if dialect == IngressDialect::Traefik { EntryPoint::only_for(ingress) } else { None };
        Some(Self {
            ingress,
            dialect,
            annotations: ForeignAnnotations::from_ingress(ingress),
            only_entry_point,
        })
    }
}

fn build_for_entry_point<'a, O: Borrow<Object>>(
    sources: &IngressSources<'a, O>,
    served: &[ServedIngress<'a>],
    entry_point: EntryPoint,
) -> IngressTable {
    let port_rules = EntryPointRules::new(entry_point, served);
    let mut builder = TableBuilder {
        table: configured_table(sources.services),
        services: ServiceIndex::new(sources.services),
        secrets: sources.secrets,
        restricted_hosts: HashMap::new(),
        unlinked: Vec::new(),
        patterns: HashMap::new(),
        rules_for_canaries: served.iter().any(|it| it.annotations.canary.is_some()).then(HashMap::new),
    };
    builder.restore_owners(sources.owners, served.iter().map(|it| it.ingress));
    for (rank, ingress) in served.iter().enumerate() {
        IngressBuilder::new(&mut builder, ingress, rank)
            .add(&ingress.annotations, port_rules.presence_of(ingress));
    }
    builder.link_rules();
    let mut table = builder.table;
    table.services_in_use = Arc::new(builder.services.services_in_use());
    if table.backends.iter().any(|it| it.is_refused) {
        let present = served.iter().filter(|it| port_rules.presence_of(it) == IngressPresence::Served);
        for ServedIngress { ingress, .. } in present.filter(|it| it.annotations.restriction.is_none()) {
            let problem = find_refusal_by_other(&table, ingress);
            table.problems.extend(problem);
        }
    }
    table
}

/// Short annotations that give the same table as all annotations of the Ingress.
pub(crate) fn routing_annotations(ingress: &Object) -> impl Iterator<Item = (&str, &str)> {
    let own = [INGRESS_CLASS, READ_TIMEOUT_ANNOTATION];
    let own = own.into_iter().filter_map(|key| Some((key, quoted_part(ingress.annotation(key)?))));
    own.chain(EntryPoint::only_for(ingress).map(|it| it.to_annotation()))
        .chain(ForeignAnnotations::from_ingress(ingress).equivalents())
        .chain(implemented_annotations(ingress))
}

/// The table so far, and what the Ingresses share.
struct TableBuilder<'a> {
    table: IngressTable,
    services: ServiceIndex<'a>,
    secrets: &'a [NamespacedName],
    /// How many refused or protected Ingresses each host has, by their namespace.
    restricted_hosts: HashMap<(String, String), usize>,
    /// All rules with their hosts, for the steps that need the others to be added first.
    unlinked: Vec<(String, Arc<IngressBackend>)>,
    /// By namespace.
    patterns: HashMap<&'a str, PatternAllowance>,
    /// `None` if there is no canary.
    rules_for_canaries: Option<HashMap<RuleKey<'a>, Arc<IngressBackend>>>,
}

/// Adds one Ingress to the table.
struct IngressBuilder<'b, 'a> {
    shared: &'b mut TableBuilder<'a>,
    ingress: &'a Object,
    dialect: IngressDialect,
    /// What the backends of this Ingress have in common.
    template: IngressBackend,
    path_syntax: PathSyntax<'a>,
    uses_cluster_ip: bool,
    /// Whether it is a canary for any controller. Only one for ingress-nginx has a rule.
    is_canary: bool,
    canary_rule: Option<Arc<CanaryRule>>,
    problem_count: usize,
    /// Those that belong to another namespace.
    foreign_hosts: BTreeSet<String>,
}

impl<'b, 'a> IngressBuilder<'b, 'a> {
    fn new(shared: &'b mut TableBuilder<'a>, served: &ServedIngress<'a>, rank: usize) -> Self {
        let ingress = served.ingress;
        let namespace = ingress.namespace().to_owned();
        let name = ingress.name().to_owned();
        let template = IngressBackend { rank, ..IngressBackend::new(namespace, name, Arc::default()) };
        Self {
            shared,
            ingress,
            dialect: served.dialect,
            template,
            path_syntax: PathSyntax::default(),
            uses_cluster_ip: false,
            is_canary: false,
            canary_rule: None,
            problem_count: 0,
            foreign_hosts: BTreeSet::new(),
        }
    }

    fn add(mut self, annotations: &ForeignAnnotations<'_>, presence: IngressPresence) {
        self.claim_hosts();
        let own_scope = annotations.restriction.map(|(_, scope)| scope);
        let refused_scope = match presence {
            IngressPresence::Served => own_scope,
            IngressPresence::Closed => own_scope.or(Some(RestrictionScope::Paths)),
            IngressPresence::Absent => return self.add_certificates(),
        };
        if let Some(scope) = refused_scope {
            self.refuse(scope, annotations.patterns.is_some());
        }
        self.read_annotations();
        if self.template.has_access_rules() {
            for host in self.hosts() {
                self.shared.table.rules_mut(&host).has_access_rules = true;
            }
        }
        if self.template.strictness() != Strictness::Open {
            self.restrict_hosts();
        }
        self.is_canary = annotations.canary.is_some();
        for (host, rule) in self.paths() {
            // Another controller's canary becomes a rule of its own, without the restrictions that it would inherit there.
            if self.is_canary
                && self.canary_rule.is_none()
                && self.template.strictness() == Strictness::Open
                && self.shared.restricted_hosts.contains_key(&(host.clone(), self.template.namespace.clone()))
            {
                let message =
                    "another Ingress restricts access to it, so the rules of this canary are not used";
                self.report_problem(
                    ProblemReason::Conflict,
                    format!("host {:?}: {message}", host_or_star(&host)),
                );
            } else {
                self.add_path(&host, rule);
            }
        }
        if let Some(backend) = spec::DEFAULT_BACKEND.find(self.ingress) {
            self.add_default(backend);
        }
        if self.template.policy.root_redirect.is_some() && !self.is_canary && !self.template.is_refused {
            self.add_root_redirects();
        }
        self.add_certificates();
    }

    fn read_annotations(&mut self) {
        let NginxAnnotations { mut policy, path_syntax, canary, uses_cluster_ip, problems } =
            NginxAnnotations::with_defaults(self.ingress, self.dialect);
        problems
            .into_iter()
            .for_each(|message| self.report_problem(ProblemReason::InvalidAnnotation, message));
        if let Some(seconds) = self.read_timeout() {
            policy.timeouts.read = Duration::from_secs(seconds.into());
            policy.timeouts.send = policy.timeouts.read;
        }
        self.template.policy = Arc::new(policy);
        self.path_syntax = path_syntax;
        self.uses_cluster_ip = uses_cluster_ip;
        self.canary_rule = canary.map(Arc::new);
    }

    fn register(&mut self, backend: IngressBackend) -> Arc<IngressBackend> {
        debug_assert!(!backend.is_refused || backend.endpoints.is_empty(), "a refusal has no endpoints");
        let backend = Arc::new(backend);
        self.shared.table.backends.push(Arc::clone(&backend));
        backend
    }

    fn read_timeout(&mut self) -> Option<u32> {
        let value = quoted_part(self.ingress.annotation(READ_TIMEOUT_ANNOTATION)?);
        let seconds = value.parse().ok().filter(|seconds| (1..=MAX_READ_TIMEOUT_SECONDS).contains(seconds));
        if seconds.is_none() {
            self.report_problem(ProblemReason::InvalidAnnotation, format!("{READ_TIMEOUT_ANNOTATION}: {value:?} is not a number of seconds from 1 to {MAX_READ_TIMEOUT_SECONDS}; the default is used"));
        }
        seconds
    }

    fn report_problem(&mut self, reason: ProblemReason, message: String) {
        self.problem_count += 1;
        let (reason, message) = match self.problem_count.checked_sub(MAX_PROBLEMS) {
            None | Some(0) => (reason, message),
            Some(1) => (
                ProblemReason::MoreProblems,
                format!("only {MAX_PROBLEMS} problems are reported: correct these first"),
            ),
            Some(_) => return,
        };
        self.shared.table.problems.push(IngressProblem::new(self.ingress, reason, message));
    }
}

/// The hosts of the rules, in lower case. `""` stands for all, also if there are no rules.
fn hosts(ingress: &Object) -> BTreeSet<String> {
    let rules = spec::RULES.get(ingress);
    let hosts: BTreeSet<String> =
        rules.map(|rule| ingress_rule::HOST.get(rule).to_ascii_lowercase()).collect();
    if hosts.is_empty() { [String::new()].into() } else { hosts }
}

/// The entries of `paths` in all rules, each with its host in lower case.
fn paths(ingress: &Object) -> impl Iterator<Item = (String, &HttpIngressPath)> {
    spec::RULES.get(ingress).flat_map(|rule| {
        ingress_rule::http::PATHS
            .get(rule)
            .map(move |path| (ingress_rule::HOST.get(rule).to_ascii_lowercase(), path))
    })
}

fn path_of(rule: &HttpIngressPath) -> &str {
    http_ingress_path::PATH.non_empty(rule).unwrap_or("/")
}

fn describe_rule(host: &str, path: &str) -> String {
    format!("host {:?} path {:?}", host_or_star(host), quoted_part(path))
}

fn host_or_star(host: &str) -> &str {
    if host.is_empty() { "*" } else { host }
}

fn owner_of(backend: &IngressBackend) -> String {
    format!("{}/{}", backend.namespace, backend.ingress)
}
