//! Certificates for servers that clients connect to, for operators who have no certificate authority.
//!
//! An authority is created once, and signs the certificates of all servers. Clients need only the certificate of the
//! authority, so a server can get a new certificate without a change at the clients.
//!
//! The keys are ECDSA keys on the curve P-256, because all clients support them. The cluster's own
//! [`CertificateAuthority`](crate::CertificateAuthority), which only nodes trust, uses Ed25519. Java supports this kind
//! of key only since version 15.

use std::{path::Path, sync::Arc, time::Duration};

use core_types::hex_digits;
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose,
};
use runtime::Clock;
use rustls::{ClientConfig, crypto::ring, pki_types::ServerName};
use time::OffsetDateTime;

use crate::{
    CertificateError,
    certificates::{ClockTimeProvider, file_error, read_one, roots},
};

/// Number of days for which an authority is valid: ten years.
const AUTHORITY_DAYS: u64 = 3650;
/// Number of days for which the certificate of a server is valid: five years.
const SERVER_DAYS: u64 = 1825;
/// Length of a day.
const DAY: Duration = Duration::from_secs(24 * 3600);

/// A certificate and its private key, both in PEM.
pub struct PemCertificate {
    /// The certificate.
    pub certificate: String,
    /// The private key (PKCS #8).
    pub key: String,
}

/// Creates an authority for the certificates of servers. `now_us` is the current time in microseconds since 1970.
///
/// # Panics
/// If the operating system provides no random numbers.
pub fn create_server_authority(now_us: u64) -> PemCertificate {
    let key = new_key();
    let mut params = authority_params(&key);
    set_validity(&mut params, now_us, AUTHORITY_DAYS);
    let certificate = params.self_signed(&key).expect("the parameters are complete");
    PemCertificate { certificate: certificate.pem(), key: key.serialize_pem() }
}

/// Creates the certificate of a server that clients reach by the names and IP addresses in `hosts`. `authority_key` is
/// the private key that [`create_server_authority`] has created.
///
/// # Errors
/// A description of the host that is not valid, or of the error in the key.
///
/// # Panics
/// If the operating system provides no random numbers.
pub fn create_server_certificate(
    authority_key: &str,
    hosts: &[String],
    now_us: u64,
) -> Result<PemCertificate, String> {
    for host in hosts {
        // A certificate may be for all hosts of a domain, such as `*.example.org`.
        let name = host.strip_prefix("*.").unwrap_or(host);
        ServerName::try_from(name)
            .map_err(|_| format!("{host:?} is neither a host name nor an IP address"))?;
    }
    let authority_key = KeyPair::from_pem(authority_key).map_err(|error| error.to_string())?;
    let issuer = Issuer::new(authority_params(&authority_key), authority_key);
    let mut params = CertificateParams::new(hosts.to_vec()).map_err(|error| error.to_string())?;
    params.distinguished_name = Default::default();
    params.distinguished_name.push(DnType::CommonName, "Holdfast server");
    params.is_ca = IsCa::ExplicitNoCa;
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    params.use_authority_key_identifier_extension = true;
    set_validity(&mut params, now_us, SERVER_DAYS);
    let key = new_key();
    let certificate = params.signed_by(&key, &issuer).map_err(|error| error.to_string())?;
    Ok(PemCertificate { certificate: certificate.pem(), key: key.serialize_pem() })
}

/// Returns the configuration and the name with which a client connects to `host`, which is a name or an IP address. The
/// server must present a certificate for `host` that one of the authorities in the file `authorities` has signed.
///
/// # Errors
/// The file that is missing or not usable, and the reason.
pub async fn config_for_server(
    host: &str,
    authorities: &Path,
    clock: &Clock,
) -> Result<(Arc<ClientConfig>, ServerName<'static>), CertificateError> {
    let failed = |error: &dyn std::fmt::Display| file_error(authorities, format!("{host}: {error}"));
    let roots = roots(authorities, &read_one(authorities).await?)?;
    let name = ServerName::try_from(host.to_owned()).map_err(|error| failed(&error))?;
    let time = Arc::new(ClockTimeProvider(clock.clone()));
    let config = ClientConfig::builder_with_details(Arc::new(ring::default_provider()), time)
        .with_safe_default_protocol_versions()
        .map_err(|error| failed(&error))?
        .with_root_certificates(roots)
        .with_no_client_auth();
    Ok((Arc::new(config), name))
}

fn new_key() -> KeyPair {
    KeyPair::generate().expect("the operating system provides random numbers")
}

/// Returns the parameters of an authority. They follow from its key, so the authority's certificate need not be parsed
/// to sign with it. The name contains a part of the key's hash, because clients may trust several authorities.
fn authority_params(key: &KeyPair) -> CertificateParams {
    let mut params = CertificateParams::default();
    let hash: String = hex_digits(&params.key_identifier(key)).take(8).collect();
    params.distinguished_name = Default::default();
    params.distinguished_name.push(DnType::CommonName, format!("Holdfast authority {hash}"));
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    params
}

/// Makes a certificate valid for a number of days, and for the day before, because clocks differ.
fn set_validity(params: &mut CertificateParams, now_us: u64, days: u64) {
    let now = Duration::from_micros(now_us);
    params.not_before = OffsetDateTime::UNIX_EPOCH + now.saturating_sub(DAY);
    params.not_after = OffsetDateTime::UNIX_EPOCH + now + Duration::from_secs(days * DAY.as_secs());
}
