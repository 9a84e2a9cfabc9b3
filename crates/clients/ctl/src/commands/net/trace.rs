//! `net trace`: follows a connection on paper, tries it from the pod's network, and names the first thing that stops it.
//! [`xebec_why::net_path`] has the paper part.

use std::net::{IpAddr, SocketAddr};
use std::process::ExitCode;

use anyhow::{Context as _, Result, bail, ensure};
use clap::Args;
use xebec_apimachinery::ip::IpFamily;
use xebec_apimachinery::object::Object;
use xebec_client::Reason;
use xebec_model::{ResourceName, endpoint_slice, namespace, network_policy, node, pod, service};
use xebec_rpc::v1::pods_client::PodsClient;
use xebec_rpc::v1::probe_response::Outcome;
use xebec_rpc::v1::{ProbeRequest, ProbeResponse};
use xebec_why::net_path::{CLUSTER_POLICIES, NetworkFacts, NetworkPolicy, Protocol, TraceStep, full_name};

use crate::output::Output;
use crate::output::printable::printable;
use crate::selection::pod_lookup::find_pod;
use crate::session::Session;

const TUNNEL_PORTS: &str = "8472/udp, or 8473/udp with WireGuard";

#[derive(Args)]
pub(crate) struct TraceArgs {
    /// The client: a pod, or TYPE/NAME such as deployment/web
    from: String,
    /// A DNS name, an address, or TYPE/NAME. Without a port, the first one that it declares
    #[arg(value_name = "TO[:PORT]")]
    to: String,
    /// Use UDP instead of TCP
    #[arg(long)]
    udp: bool,
}

pub(super) async fn run(session: &Session, args: &TraceArgs, out: &mut Output) -> Result<ExitCode> {
    let (target, port) = split_port(&args.to)?;
    let client = find_pod(session, &args.from).await?;
    let source = format!("pod {} has {}", full_name(&client), address_of(&client)?);
    let host = match target.split_once('/') {
        Some(("svc" | "service" | "services", name)) => format!("{name}.{}.svc", session.namespace),
        Some(_) => address_of(&find_pod(session, target).await?)?.to_string(),
        None => target.to_owned(),
    };
    let mut trace =
        ConnectionTrace { session, facts: gather(session, out).await?, client, out, is_stopped: false };
    trace.print("client", Ok(source))?;
    if let Some(address) = trace.resolve(&host).await? {
        let protocol = if args.udp { Protocol::Udp } else { Protocol::Tcp };
        let port = port.or(trace.facts.ports_at(address, protocol).first().copied());
        let port = port.with_context(|| {
            format!("{target} declares no {} port: name one, such as {target}:80", protocol.name())
        })?;
        trace.connect((address, port).into(), protocol).await?;
    }
    Ok(ExitCode::from(u8::from(trace.is_stopped)))
}

fn split_port(to: &str) -> Result<(&str, Option<u16>)> {
    let is_address = to.trim_matches(['[', ']']).parse::<IpAddr>().is_ok();
    let (host, port) = match to.rsplit_once(':') {
        Some((host, port)) if !is_address => (host, Some(port)),
        _ => (to, None),
    };
    ensure!(
        !host.is_empty() && !to.contains("://"),
        "TO is {to:?}: write a host and a port, such as db:5432"
    );
    let port = port.map(|port| {
        port.parse()
            .ok()
            .filter(|port| *port > 0)
            .with_context(|| format!("the port {port:?} must be 1 to 65535"))
    });
    Ok((host.trim_matches(['[', ']']), port.transpose()?))
}

fn address_of(pod: &Object) -> Result<IpAddr> {
    let address = if pod::is_terminal(pod) { None } else { pod::addresses(pod).next() };
    let name = pod.name();
    address.with_context(|| format!("pod {name} is not running: see `xctl why pod/{name}`"))
}

async fn gather(session: &Session, out: &mut Output) -> Result<NetworkFacts> {
    let mut hidden = Vec::new();
    let mut list = async |resource: ResourceName| match session.list(&resource, "").await {
        Ok(objects) => Ok(objects),
        Err(error) if error.reason == Reason::NotFound => Ok(Vec::new()),
        Err(error) if error.reason == Reason::Forbidden => {
            hidden.push(resource.plural.clone());
            Ok(session.list(resource, &session.namespace).await.unwrap_or_default())
        }
        Err(error) => bail!(error),
    };
    let of_cluster = list(CLUSTER_POLICIES.into()).await?.into_iter().map(NetworkPolicy::from_cluster_object);
    let facts = NetworkFacts {
        policies: list(network_policy::KIND.into())
            .await?
            .iter()
            .map(NetworkPolicy::from_object)
            .chain(of_cluster)
            .collect(),
        services: list(service::KIND.into()).await?,
        slices: list(endpoint_slice::KIND.into()).await?,
        pods: list(pod::KIND.into()).await?,
        namespaces: list(namespace::KIND.into()).await?,
        nodes: list(node::KIND.into()).await?,
    };
    if !hidden.is_empty() {
        out.note(format!("You may not list all {}, so only the attempts are certain.", hidden.join(", ")))?;
    }
    Ok(facts)
}

struct ConnectionTrace<'a> {
    session: &'a Session,
    facts: NetworkFacts,
    client: Object,
    out: &'a mut Output,
    is_stopped: bool,
}

impl ConnectionTrace<'_> {
    fn print(&mut self, stage: &'static str, outcome: Result<String, String>) -> Result<()> {
        self.is_stopped |= outcome.is_err();
        Ok(self.out.line(printable(&TraceStep { stage, outcome }.to_string()))?)
    }

    /// Returns the endpoint, unless something stops the connection.
    fn follow(&mut self, to: SocketAddr, protocol: Protocol) -> Result<Option<SocketAddr>> {
        let path = self.facts.follow(&self.client, to, protocol);
        path.steps
            .into_iter()
            .try_for_each(|step| self.print(step.stage, step.outcome))
            .map(|()| path.endpoint)
    }

    async fn resolve(&mut self, host: &str) -> Result<Option<IpAddr>> {
        if let Ok(address) = host.parse() {
            return Ok(Some(address));
        }
        let answer = self.probe(&self.client, host, 0, Protocol::Udp).await?;
        if answer.outcome() != Outcome::Answered {
            self.follow(SocketAddr::new(answer.nameserver.parse()?, 53), Protocol::Udp)?;
            self.print(
                "dns",
                Err(format!("asking {} for {host}: {}", answer.nameserver, describe(&answer))),
            )?;
            return Ok(None);
        }
        let address = answer.addresses.first().and_then(|address| address.parse().ok());
        let outcome = address
            .map(|address| format!("{} is {address}", answer.name))
            .ok_or_else(|| self.explain_missing(host, &answer.error));
        self.print("dns", outcome).map(|()| address)
    }

    fn explain_missing(&self, host: &str, error: &str) -> String {
        let named = self.facts.services.iter().filter(|it| host.split('.').next() == Some(it.name()));
        match named
            .min_by_key(|it| it.namespace() != self.client.namespace())
            .map(|it| (it.name(), it.namespace(), service::spec::CLUSTER_IP.get(it)))
        {
            Some((name, namespace, "None" | "")) => {
                format!("{host} has no address: see `xctl why service/{name} -n {namespace}`")
            }
            Some((name, namespace, _)) => format!("{host} does not exist: the Service is {name}.{namespace}"),
            None if error.is_empty() => format!("{host} does not exist"),
            None => format!("{host} is no Service, and the nodes' nameservers fail: {error}"),
        }
    }

    async fn connect(&mut self, to: SocketAddr, protocol: Protocol) -> Result<()> {
        let endpoint = self.follow(to, protocol)?;
        let answer = self.probe(&self.client, &to.ip().to_string(), to.port(), protocol).await?;
        let outcome = match (answer.outcome(), endpoint) {
            (Outcome::Answered, _) => Ok(format!("{to} answers")),
            (Outcome::Silent, Some(_)) if protocol == Protocol::Udp => {
                Ok(format!("{to} does not refuse; UDP shows no more"))
            }
            (_, Some(endpoint)) if let Ok(cause) = self.find_cause(to, endpoint, protocol).await => {
                Err(format!("{}: {cause}", describe(&answer)))
            }
            _ => Err(describe(&answer).to_owned()),
        };
        self.print("attempt", outcome)
    }

    /// Tries ever shorter parts of a way that is open on paper.
    async fn find_cause(&self, to: SocketAddr, endpoint: SocketAddr, protocol: Protocol) -> Result<String> {
        let address = endpoint.ip();
        let port = endpoint.port();
        let node = pod::spec::NODE_NAME.get(&self.client);
        let reaches = async |from: &Object, address: IpAddr| {
            let outcome = self.probe(from, &address.to_string(), port, protocol).await?.outcome();
            anyhow::Ok(
                outcome == Outcome::Answered || outcome == Outcome::Silent && protocol == Protocol::Udp,
            )
        };
        if to != endpoint && reaches(&self.client, address).await? {
            return Ok(format!(
                "the endpoint {endpoint} answers, so check the pod kube-proxy of node {node}"
            ));
        }
        let Some(server) = self.facts.pod_at(address) else {
            return Ok(format!("check that {endpoint} listens, and that no firewall keeps out node {node}"));
        };
        let name = full_name(server);
        let other = pod::spec::NODE_NAME.get(server);
        Ok(match reaches(server, address).await? {
            false if reaches(server, IpFamily::of(address).loopback()).await? => {
                format!("pod {name} listens on localhost only: make it listen on all addresses")
            }
            false => format!("pod {name} does not listen on port {port}"),
            true if other == node => format!("pod {name} listens, so check the firewall of node {node}"),
            true => {
                format!("pod {name} listens, so open the tunnel between {node} and {other}: {TUNNEL_PORTS}")
            }
        })
    }

    async fn probe(&self, from: &Object, host: &str, port: u16, protocol: Protocol) -> Result<ProbeResponse> {
        let [namespace, pod, pod_uid, host] =
            [from.namespace(), from.name(), from.uid(), host].map(str::to_owned);
        let request = &ProbeRequest {
            namespace,
            pod,
            pod_uid,
            host,
            port: port.into(),
            udp: protocol == Protocol::Udp,
            tls: false,
        };
        let answer = self.session.client.call_service(true, |channel| async move {
            PodsClient::new(channel).probe(request.clone()).await
        });
        Ok(answer.await.with_context(|| format!("cannot try it from pod {}", from.name()))?.into_inner())
    }
}

fn describe(failed: &ProbeResponse) -> &str {
    match failed.outcome() {
        Outcome::Refused => "refused",
        Outcome::Silent => "no answer",
        Outcome::Failed | Outcome::Answered => &failed.error,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_is_told_from_an_ipv6_address() {
        for (to, host, port) in [
            ("svc/db:1", "svc/db", Some(1)),
            ("fd00::1", "fd00::1", None),
            ("[fd00::1]", "fd00::1", None),
            ("[::1]:80", "::1", Some(80)),
        ] {
            assert_eq!(split_port(to).expect(to), (host, port));
        }
        assert!(
            ["", ":80", "db:", "db:0", "db:65536", "http://db:80"].iter().all(|to| split_port(to).is_err())
        );
    }
}
