//! Checks the passwords of basic authentication.
//!
//! Hashes are slow on purpose, so they take at most one thread, and a right password is remembered. Guessing then
//! delays only new logins.

use std::num::NonZeroUsize;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use http::{HeaderMap, StatusCode, header};
use lru::LruCache;
use ring::hmac;
use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;
use tokio::time::timeout;
use xebec_ingress_routes::ErrorReason;

use super::password_hashes::matches;

const MAX_REMEMBERED: NonZeroUsize = NonZeroUsize::new(4096).expect("not zero");
const LANES: usize = 32;
const MAX_FIELD_BYTES: usize = 1024;
const MAX_WAIT: Duration = Duration::from_secs(10);
const BUSY: ErrorReason =
    ErrorReason::new(StatusCode::SERVICE_UNAVAILABLE, "too many passwords are being checked");

pub(crate) struct PasswordVerifier {
    key: hmac::Key,
    /// The signatures of hashes with their passwords.
    remembered: Mutex<LruCache<Vec<u8>, ()>>,
    turn: Arc<Semaphore>,
    /// Namespaces queue in these first, so that a guesser's queue is not in front of everybody.
    lanes: [Semaphore; LANES],
}

impl PasswordVerifier {
    pub(crate) fn new() -> Self {
        let key = hmac::Key::new(hmac::HMAC_SHA256, &rand::random::<[u8; 32]>());
        Self {
            key,
            remembered: Mutex::new(LruCache::new(MAX_REMEMBERED)),
            turn: Arc::new(Semaphore::new(1)),
            lanes: [const { Semaphore::const_new(1) }; LANES],
        }
    }

    /// `users` has lines of `USER:HASH`.
    pub(super) async fn verify(
        &self,
        namespace: &str,
        users: &str,
        headers: &HeaderMap,
    ) -> Result<bool, ErrorReason> {
        let Some((hash, password)) = find_user(users, headers) else { return Ok(false) };
        let signature = hmac::sign(&self.key, &[hash.as_bytes(), b":", &password].concat()).as_ref().to_vec();
        if self.remembered().get(&signature).is_some() {
            return Ok(true);
        }
        let lane = usize::from(hmac::sign(&self.key, namespace.as_bytes()).as_ref()[0]) % LANES;
        let _place = timeout(MAX_WAIT, self.lanes[lane].acquire()).await.map_err(|_| BUSY)?;
        let turn = timeout(MAX_WAIT, Arc::clone(&self.turn).acquire_owned()).await.map_err(|_| BUSY)?;
        // The thread keeps the turn, also if the client leaves.
        let (is_right, _turn) =
            spawn_blocking(move || (matches(&hash, &password), turn)).await.map_err(|_| BUSY)?;
        if is_right {
            self.remembered().put(signature, ());
        }
        Ok(is_right)
    }

    fn remembered(&self) -> MutexGuard<'_, LruCache<Vec<u8>, ()>> {
        self.remembered.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The stored hash of the request's user, and the request's password.
fn find_user(users: &str, headers: &HeaderMap) -> Option<(String, Vec<u8>)> {
    let field = headers.get(header::AUTHORIZATION).filter(|it| it.len() <= MAX_FIELD_BYTES)?.to_str().ok()?;
    let (_, encoded) = field.split_once(' ').filter(|(scheme, _)| scheme.eq_ignore_ascii_case("basic"))?;
    let decoded = BASE64_STANDARD.decode(encoded.trim()).ok()?;
    let mut parts = decoded.splitn(2, |byte| *byte == b':');
    let user = parts.next()?;
    let password = parts.next()?;
    let (_, hash) =
        users.lines().filter_map(|line| line.split_once(':')).find(|(name, _)| name.as_bytes() == user)?;
    Some((hash.to_owned(), password.to_vec()))
}
