//! Warns before the client certificate of a kubeconfig expires. The administrator's certificate is not
//! renewed automatically. Pure: the caller passes the certificate and the time.

use std::path::Path;

use jiff::Timestamp;
use x509_parser::prelude::{FromDer as _, X509Certificate};
use xebec_files::pem;

/// The warning appears this many seconds before the certificate expires.
const WARNING_PERIOD_SECONDS: i64 = 30 * 86_400;

/// Returns the warning for a PEM certificate of this kubeconfig. Returns `None` if the certificate is valid
/// for longer than the warning period. Also returns `None` for an invalid certificate: the connection reports
/// that error.
pub(crate) fn expiry_warning(certificate: &[u8], kubeconfig: &Path, now: i64) -> Option<String> {
    let chain = pem::certificates(certificate).ok()?;
    let (_, first) = X509Certificate::from_der(chain.first()?).ok()?;
    let not_after = first.validity().not_after.timestamp();
    let verb = match not_after - now {
        remaining if remaining > WARNING_PERIOD_SECONDS => return None,
        remaining if remaining > 0 => "expires",
        _ => "expired",
    };
    let day = Timestamp::from_second(not_after).ok()?.strftime("%F");
    Some(format!(
        "the client certificate of {} {verb} on {day}: run `xebec kubeconfig --config FILE` on a master to \
         issue a new admin kubeconfig",
        kubeconfig.display()
    ))
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn warns_from_thirty_days_before_expiry() {
        let mut params = rcgen::CertificateParams::default();
        params.not_after = rcgen::date_time_ymd(2027, 3, 31);
        let key = rcgen::KeyPair::generate().expect("key is generated");
        let pem = params.self_signed(&key).expect("certificate is signed").pem();
        let mut output = String::new();
        for day in ["2026-03-31", "2027-02-28", "2027-03-01", "2027-03-30", "2027-03-31", "2028-01-01"] {
            let now: Timestamp = format!("{day}T12:00:00Z").parse().expect("valid timestamp");
            let warning =
                expiry_warning(pem.as_bytes(), Path::new("/k"), now.as_second()).unwrap_or_default();
            output += &format!("{day}: {}\n", warning.split_once(": ").map_or("nothing", |(what, _)| what));
        }
        expect![[r#"
            2026-03-31: nothing
            2027-02-28: nothing
            2027-03-01: the client certificate of /k expires on 2027-03-31
            2027-03-30: the client certificate of /k expires on 2027-03-31
            2027-03-31: the client certificate of /k expired on 2027-03-31
            2028-01-01: the client certificate of /k expired on 2027-03-31
        "#]]
        .assert_eq(&output);
        assert_eq!(expiry_warning(b"no certificate", Path::new("/k"), 0), None);
    }
}
