//! Spares the compiler from proving again and again that a service's state is `Send` and `Sync`.
//!
//! Each method of a tonic service has lifetimes of its own. So the compiler repeats that proof for each method, and
//! walks every type that the state contains. In the master, that would be half of all type checking.

/// Declares a struct `Send` and `Sync`, and has the compiler check once that this is true. It takes all the fields.
///
/// ```
/// struct Counter {
///     name: String,
///     count: std::sync::Mutex<u64>,
/// }
/// xebec_transport::impl_send_and_sync!(Counter { name, count });
/// ```
///
/// A field that threads cannot share is an error:
///
/// ```compile_fail
/// struct Counter {
///     name: String,
///     count: std::cell::Cell<u64>,
/// }
/// xebec_transport::impl_send_and_sync!(Counter { name, count });
/// ```
///
/// So is a field that is left out:
///
/// ```compile_fail
/// struct Counter {
///     name: String,
///     count: std::cell::Cell<u64>,
/// }
/// xebec_transport::impl_send_and_sync!(Counter { name });
/// ```
#[macro_export]
macro_rules! impl_send_and_sync {
    ($name:ident { $($field:ident),+ $(,)? }) => {
        #[allow(unsafe_code, reason = "each field is checked")]
        const _: () = {
            // SAFETY: a struct is `Send` and `Sync` if all its fields are, and the closure below compiles only then.
            unsafe impl Send for $name {}
            // SAFETY: as above.
            unsafe impl Sync for $name {}

            fn require_send_and_sync<T: Send + Sync>(_: &T) {}
            let _ = |$name { $($field),+ }: &$name| {
                $(require_send_and_sync($field);)+
            };
        };
    };
}
