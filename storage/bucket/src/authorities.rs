//! Finds the certificate authorities that this machine trusts for `https`.

use std::{path::Path, sync::Arc};

use core_types::Error;
use runtime::operator_files;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme,
    client::{
        WebPkiServerVerifier,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
        verify_server_name,
    },
    crypto::ring,
    pki_types::{CertificateDer, ServerName, UnixTime, pem::PemObject},
    server::ParsedCertificate,
};
use tokio_rustls::TlsConnector;

use crate::failure::unavailable;

/// Variables that name a file with certificate authorities, which then replaces the file of the system.
pub(crate) const VARIABLES: [&str; 2] = ["AWS_CA_BUNDLE", "SSL_CERT_FILE"];
/// Files of the system on Debian, Red Hat, SUSE and Alpine.
const SYSTEM_FILES: [&str; 4] = [
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",
    "/etc/ssl/cert.pem",
];
/// Maximum size of a file with certificate authorities, in bytes.
const FILE_BYTES_MAX: u64 = 8 << 20;

/// Returns a TLS client that trusts the authorities in `file`, or else those of the system.
pub(crate) async fn tls_client(file: Option<&str>) -> Result<TlsConnector, Error> {
    let verifier = match file {
        Some(file) => read(file).await?,
        None => read_system_file().await?,
    };
    let config = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()))
        .with_safe_default_protocol_versions()
        .map_err(|error| Error::bug(error.to_string()))?;
    let config = config.dangerous().with_custom_certificate_verifier(Arc::new(verifier));
    Ok(Arc::new(config.with_no_client_auth()).into())
}

async fn read_system_file() -> Result<AuthorityVerifier, Error> {
    for file in SYSTEM_FILES {
        if let Ok(verifier) = read(file).await {
            return Ok(verifier);
        }
    }
    Err(unavailable("this machine has no certificate authorities; name their file in AWS_CA_BUNDLE".into()))
}

async fn read(file: &str) -> Result<AuthorityVerifier, Error> {
    let pem = operator_files::read_text(Path::new(file), FILE_BYTES_MAX).await;
    let pem = pem.map_err(|error| unavailable(format!("cannot read the authorities in {file}: {error}")))?;
    let authorities = Vec::from_iter(CertificateDer::pem_slice_iter(pem.as_bytes()).flatten());

    // The files of systems contain old certificates that rustls rejects. The other certificates are still usable.
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(authorities.iter().cloned());
    let standard = WebPkiServerVerifier::builder_with_provider(roots.into(), ring::default_provider().into());
    let standard =
        standard.build().map_err(|_| unavailable(format!("{file} contains no certificate in PEM")))?;

    Ok(AuthorityVerifier { standard, authorities })
}

/// Verifies as rustls does, but also accepts a server whose own certificate is one of the trusted authorities.
///
/// `openssl req -x509` marks a self-signed certificate as that of an authority. OpenSSL accepts it from a server, and
/// rustls does not. The holder of its key could sign any other certificate, so accepting it grants nothing new.
#[derive(Debug)]
struct AuthorityVerifier {
    standard: Arc<WebPkiServerVerifier>,
    authorities: Vec<CertificateDer<'static>>,
}

impl ServerCertVerifier for AuthorityVerifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let verified = self.standard.verify_server_cert(certificate, intermediates, name, ocsp_response, now);
        let Err(rustls::Error::InvalidCertificate(CertificateError::Other(reason))) = &verified else {
            return verified;
        };
        if !matches!(reason.0.downcast_ref(), Some(webpki::Error::CaUsedAsEndEntity)) {
            return verified;
        }

        // `webpki` reports `CaUsedAsEndEntity` after it has checked the period of validity, but before the name is
        // checked. So the name must still be checked here.
        if !self.authorities.iter().any(|authority| authority == certificate) {
            return Err(CertificateError::UnknownIssuer.into());
        }
        verify_server_name(&ParsedCertificate::try_from(certificate)?, name)?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.standard.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.standard.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.standard.supported_verify_schemes()
    }
}
