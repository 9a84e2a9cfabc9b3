//! The network between the members. It carries gRPC's encoded messages to the real services. Each takes its own time, so
//! calls overtake each other. A lost message ends its call with an error after a while, as a broken connection does.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures::future::BoxFuture;
use futures::{FutureExt as _, StreamExt as _, TryFutureExt as _};
use http_body_util::{BodyStream, StreamBody};
use tonic::body::Body;
use tonic::codegen::http::{Request, Response};
use tonic::{ConnectError, Status};
use tower::{Service, ServiceExt as _};

use super::host::{self, Host, RunningMember};
use super::random;
use crate::transport::service::{peer_service, raft_service};

/// What is wrong with the network.
#[derive(Default)]
pub(super) struct NetworkFaults {
    /// Senders and receivers between which nothing arrives.
    pub(super) cuts: BTreeSet<(u64, u64)>,
    /// Some messages are lost, and some are very late.
    pub(super) is_unreliable: bool,
}

thread_local! {
    static FAULTS: RefCell<NetworkFaults> = RefCell::default();
}

pub(super) fn set_faults(faults: NetworkFaults) {
    FAULTS.set(faults);
}

/// A channel to another member, in every test of this crate.
#[derive(Clone)]
pub struct Channel(Route);

#[derive(Clone)]
enum Route {
    Real(tonic::transport::Channel),
    /// From a host to a Raft id.
    Simulated(Arc<Host>, u64),
}

impl Channel {
    /// In a simulation, a member's address is its id.
    pub(crate) fn simulated(from: Arc<Host>, address: &str) -> Self {
        Self(Route::Simulated(from, address.parse().expect("an id")))
    }
}

impl From<tonic::transport::Channel> for Channel {
    fn from(channel: tonic::transport::Channel) -> Self {
        Self(Route::Real(channel))
    }
}

impl Service<Request<Body>> for Channel {
    type Response = Response<Body>;
    type Error = Status;
    type Future = BoxFuture<'static, Result<Response<Body>, Status>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Status>> {
        match &mut self.0 {
            Route::Real(channel) => channel.poll_ready(context).map_err(to_status),
            Route::Simulated(..) => Poll::Ready(Ok(())),
        }
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        match &mut self.0 {
            Route::Real(channel) => channel.call(request).map_err(to_status).boxed(),
            Route::Simulated(from, to) => call(from.clone(), *to, request).boxed(),
        }
    }
}

fn to_status(error: impl std::error::Error + Send + Sync + 'static) -> Status {
    Status::from_error(Box::new(error))
}

async fn call(from: Arc<Host>, to: u64, request: Request<Body>) -> Result<Response<Body>, Status> {
    let Some(RunningMember { host: to, node }) = host::running(to) else {
        random::pause(1..20).await;
        return Err(to_status(ConnectError(io::Error::from(io::ErrorKind::ConnectionRefused).into())));
    };
    let outbound = Link { from: from.clone(), to: to.clone() };
    let inbound = Link { from: to, to: from };
    let request = request.map(|body| outbound.carry_body(body));
    let Ok(response) = if request.uri().path().starts_with("/xebec.raft.v1.Raft/") {
        raft_service(node.handle.clone()).oneshot(request).await
    } else {
        peer_service(node.handle.clone()).oneshot(request).await
    };
    inbound.check().await?;
    Ok(response.map(|body| inbound.carry_body(body)))
}

/// One direction between two processes.
#[derive(Clone)]
struct Link {
    from: Arc<Host>,
    to: Arc<Host>,
}

impl Link {
    fn carry_body(self, body: Body) -> Body {
        Body::new(StreamBody::new(BodyStream::new(body).then(move |frame| {
            let link = self.clone();
            async move {
                if frame.as_ref().is_ok_and(|frame| frame.is_data()) {
                    let is_late = FAULTS.with_borrow(|faults| faults.is_unreliable) && random::one_in(20);
                    random::pause(if is_late { 1..1500 } else { 1..8 }).await;
                }
                link.check().await.and(frame)
            }
        })))
    }

    async fn check(&self) -> Result<(), Status> {
        let is_lost = FAULTS.with_borrow(|faults| {
            faults.cuts.contains(&(self.from.id, self.to.id)) || (faults.is_unreliable && random::one_in(50))
        });
        if is_lost || self.from.has_crashed() || self.to.has_crashed() {
            random::pause(1..2000).await;
            return Err(Status::unavailable("the connection broke"));
        }
        Ok(())
    }
}
