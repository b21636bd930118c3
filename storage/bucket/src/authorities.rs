//! Finds the certificate authorities that this machine trusts for `https`.

use std::{path::Path, sync::Arc};

use core_types::Error;
use runtime::operator_files;
use rustls::{
    ClientConfig, RootCertStore,
    crypto::ring,
    pki_types::{CertificateDer, pem::PemObject},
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
    let roots = match file {
        Some(file) => read(file).await?,
        None => read_system_file().await?,
    };
    let config = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()))
        .with_safe_default_protocol_versions()
        .map_err(|error| Error::bug(error.to_string()))?;
    Ok(Arc::new(config.with_root_certificates(roots).with_no_client_auth()).into())
}

async fn read_system_file() -> Result<RootCertStore, Error> {
    for file in SYSTEM_FILES {
        if let Ok(roots) = read(file).await {
            return Ok(roots);
        }
    }
    Err(unavailable("this machine has no certificate authorities; name their file in AWS_CA_BUNDLE".into()))
}

async fn read(file: &str) -> Result<RootCertStore, Error> {
    let pem = operator_files::read(Path::new(file), FILE_BYTES_MAX).await;
    let pem = pem.map_err(|error| unavailable(format!("cannot read the authorities in {file}: {error}")))?;
    let mut roots = RootCertStore::empty();
    // The files of systems contain old certificates that rustls rejects. The other certificates are still usable.
    roots.add_parsable_certificates(CertificateDer::pem_slice_iter(&pem).flatten());
    if roots.is_empty() {
        return Err(unavailable(format!("{file} contains no certificate in PEM")));
    }
    Ok(roots)
}
