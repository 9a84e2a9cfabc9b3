//! Adds the `authorization` header to requests, with a fixed token or one from a file that is
//! renewed.

use std::fs;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use tonic::metadata::{Ascii, MetadataValue};
use tonic::service::Interceptor;
use tonic::{Request, Status};
use xebec_files::text_file;

use crate::credentials::Identity;

/// How long to use a token before reading its file again. A rotation of the keys may end the old one within seconds.
const TOKEN_FILE_TTL: Duration = Duration::from_secs(1);

type Header = MetadataValue<Ascii>;

/// Adds the bearer token to every request, if there is one.
#[derive(Clone, Debug)]
pub struct BearerInterceptor(TokenSource);

#[derive(Clone, Debug)]
enum TokenSource {
    None,
    Fixed(Header),
    File { path: PathBuf, cache: Arc<Mutex<Option<CachedToken>>> },
}

#[derive(Debug)]
struct CachedToken {
    read_at: Instant,
    header: Header,
}

impl BearerInterceptor {
    /// Creates the interceptor for an identity.
    ///
    /// # Errors
    /// The token cannot be a header value.
    pub(crate) fn new(identity: &Identity) -> Result<Self, Status> {
        Ok(Self(match identity {
            Identity::Anonymous | Identity::Certificate { .. } => TokenSource::None,
            Identity::Token(token) => TokenSource::Fixed(header(token)?),
            Identity::TokenFile(path) => TokenSource::File { path: path.clone(), cache: Arc::default() },
        }))
    }
}

fn header(token: &str) -> Result<Header, Status> {
    let text = format!("Bearer {}", token.trim());
    let mut header = Header::try_from(text.into_bytes())
        .map_err(|_| Status::unauthenticated("the bearer token contains control characters"))?;
    header.set_sensitive(true);
    Ok(header)
}

fn read_token_file(path: &PathBuf, cache: &Mutex<Option<CachedToken>>) -> Result<Header, Status> {
    let mut cached = cache.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(token) = &*cached
        && token.read_at.elapsed() < TOKEN_FILE_TTL
    {
        return Ok(token.header.clone());
    }
    let token = fs::read(path).and_then(text_file::decode).map_err(|error| {
        Status::unauthenticated(format!("cannot read the token file {}: {error}", path.display()))
    })?;
    let header = header(&token)?;
    *cached = Some(CachedToken { read_at: Instant::now(), header: header.clone() });
    Ok(header)
}

impl Interceptor for BearerInterceptor {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        let header = match &self.0 {
            TokenSource::None => return Ok(request),
            TokenSource::Fixed(header) => header.clone(),
            TokenSource::File { path, cache } => read_token_file(path, cache)?,
        };
        request.metadata_mut().insert("authorization", header);
        Ok(request)
    }
}
