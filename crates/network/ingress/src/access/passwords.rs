//! Checks the passwords of basic authentication.
//!
//! Hashes are slow on purpose, so they take at most one thread, and a right password is remembered. Guessing then
//! delays only new logins.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use super::password_hashes::matches;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use http::{HeaderMap, StatusCode, header};
use ring::hmac;
use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;
use tokio::time::timeout;
use xebec_ingress_routes::ErrorReason;
use xebec_shares::{KeyedLocks, SharedLimit, TenantCache, TenantShare};

const MAX_REMEMBERED: usize = 4096;
const MAX_WAITING: usize = 1024;
const MAX_FIELD_BYTES: usize = 1024;
const MAX_WAIT: Duration = Duration::from_secs(10);
const BUSY: ErrorReason =
    ErrorReason::new(StatusCode::SERVICE_UNAVAILABLE, "too many passwords are being checked");

pub(crate) struct PasswordVerifier {
    key: hmac::Key,
    /// The signatures of hashes with their passwords.
    remembered: Mutex<TenantCache<Vec<u8>, ()>>,
    waiting: SharedLimit,
    turn: Arc<Semaphore>,
    /// Each namespace queues in its own lane first, so that a guesser's queue is not in front of everybody.
    lanes: KeyedLocks,
}

impl PasswordVerifier {
    pub(crate) fn new() -> Self {
        let key = hmac::Key::new(hmac::HMAC_SHA256, &rand::random::<[u8; 32]>());
        Self {
            key,
            remembered: Mutex::new(TenantCache::new(MAX_REMEMBERED)),
            waiting: SharedLimit::new("waiting password checks", MAX_WAITING, TenantShare::Half),
            turn: Arc::new(Semaphore::new(1)),
            lanes: KeyedLocks::default(),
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
        let is_remembered = || self.remembered().get_mut(namespace, &signature).is_some();
        if is_remembered() {
            return Ok(true);
        }
        let _waiting = self.waiting.try_take(namespace, 1).map_err(|_| BUSY)?;
        let _place = timeout(MAX_WAIT, self.lanes.acquire(namespace)).await.map_err(|_| BUSY)?;
        // A browser sends a new password with many requests at once.
        if is_remembered() {
            return Ok(true);
        }
        let turn = timeout(MAX_WAIT, Arc::clone(&self.turn).acquire_owned()).await.map_err(|_| BUSY)?;
        // The thread keeps the turn, also if the client leaves.
        let (is_right, _turn) =
            spawn_blocking(move || (matches(&hash, &password), turn)).await.map_err(|_| BUSY)?;
        if is_right {
            self.remembered().insert(namespace, signature, ());
        }
        Ok(is_right)
    }

    fn remembered(&self) -> MutexGuard<'_, TenantCache<Vec<u8>, ()>> {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_guesser_delays_no_login_of_another_namespace() {
        let verifier = PasswordVerifier::new();
        let users = format!("jane:{}", bcrypt::hash("secret", 4).expect("a hash"));
        let field = format!("Basic {}", BASE64_STANDARD.encode("jane:secret"));
        let headers = HeaderMap::from_iter([(header::AUTHORIZATION, field.parse().expect("a value"))]);
        let _first_guess = verifier.lanes.acquire("guessed").await;
        let _other_guesses = verifier.waiting.adopt("guessed", MAX_WAITING / 2);
        assert_eq!(
            timeout(Duration::ZERO, verifier.verify("guessed", &users, &headers)).await,
            Ok(Err(BUSY))
        );
        assert_eq!(verifier.verify("other", &users, &headers).await, Ok(true));
    }
}
