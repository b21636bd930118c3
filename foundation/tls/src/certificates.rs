//! Certificates of this node, and the authorities that this node trusts. Both are renewed while the node runs.
//!
//! The certificates are read from PEM files or created by the cluster's own [`CertificateAuthority`].
//!
//! External programs replace the files every few weeks. The node therefore reads the files again periodically and
//! compares them byte by byte, which needs no signal and works regardless of timestamps and symbolic links. If new
//! files are not usable, the node logs one error and keeps the previous certificates. Existing connections keep the
//! certificates with which they began.

use std::{
    fmt,
    future::Future,
    path::{Path, PathBuf},
    pin::pin,
    sync::Arc,
    time::Duration,
};

use runtime::{
    Clock, Entropy,
    sync::{Mutex, RwLock},
};
use rustls::{
    ClientConfig, ConfigBuilder, DigitallySignedStruct, RootCertStore, ServerConfig, SignatureScheme,
    client::{
        Resumption, WantsClientCert,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
        verify_server_cert_signed_by_trust_anchor,
    },
    crypto::{
        CryptoProvider, WebPkiSupportedAlgorithms, ring, verify_tls12_signature, verify_tls13_signature,
    },
    pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime, pem::PemObject},
    server::{NoServerSessionStorage, ParsedCertificate, WebPkiClientVerifier, danger::ClientCertVerifier},
    time_provider::TimeProvider,
    version,
};

use crate::CertificateAuthority;

/// Maximum size of a certificate or key file, in bytes. A file with all public authorities has about a quarter of this
/// size.
const FILE_BYTES_MAX: u64 = 1 << 20;
/// Age in microseconds at which a certificate of the cluster's own authority is replaced: one day, although the
/// certificate is valid for thirty days.
const RENEW_US: u64 = 24 * 3600 * 1_000_000;
/// Protocol that a node names with ALPN when it calls another member of its cluster. The receiver learns this even if
/// the handshake then fails.
pub const MEMBER_PROTOCOL: &[u8] = b"holdfast-member";
/// Protocols that a server of HTTP offers with ALPN, the preferred one first. Clients of gRPC insist on `h2`.
const HTTP_VERSIONS: [&str; 2] = ["h2", "http/1.1"];

/// Paths of certificate files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CertificateFiles {
    /// File with the server's certificate and the intermediate certificates, in PEM.
    pub certificate: PathBuf,
    /// File with the server's private key, in PEM and not encrypted.
    pub key: PathBuf,
    /// Requirements for client certificates, and the file with the authorities that may have signed them, in PEM.
    pub client_auth: Option<(ClientAuth, PathBuf)>,
}

/// Requirements for client certificates. `Want` and `Need` are named after the values of ZooKeeper's setting
/// `ssl.clientAuth`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientAuth {
    /// A client may connect without a certificate, but not with an invalid one.
    Want,
    /// A client must present a valid certificate.
    Need,
    /// For connections between nodes of one cluster: client and server must both present a certificate signed by one of
    /// the authorities. Requires TLS 1.3.
    ///
    /// The name in the certificate is not checked, because a node gets its name only from the cluster, and its address
    /// may change. The authorities must therefore sign certificates only for nodes of this cluster.
    Peer,
    /// Like `Peer`, but a client may connect without a certificate. The server must check whether the client has
    /// presented a certificate, and otherwise treat the client as anonymous.
    PeerOrAnonymous,
}

impl ClientAuth {
    fn is_between_peers(self) -> bool {
        matches!(self, ClientAuth::Peer | ClientAuth::PeerOrAnonymous)
    }
}

/// Error: a certificate or key file is missing or not usable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CertificateError {
    file: PathBuf,
    message: String,
}

impl fmt::Display for CertificateError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.file.display(), self.message)
    }
}

impl std::error::Error for CertificateError {}

pub(crate) fn file_error(file: &Path, message: impl fmt::Display) -> CertificateError {
    CertificateError { file: file.to_owned(), message: message.to_string() }
}

/// The current certificates of this node.
pub struct Certificates {
    source: Source,
    clock: Clock,
    current: RwLock<TlsConfigs>,
}

/// Origin of the certificates.
enum Source {
    Files {
        files: CertificateFiles,
        /// Content of the files at the last check, or the error.
        seen: Mutex<Result<PemFiles, CertificateError>>,
    },
    Own {
        authority: Arc<CertificateAuthority>,
        entropy: Entropy,
        /// Creation time of the current certificate, in microseconds of the wall clock.
        made: Mutex<u64>,
    },
}

impl fmt::Debug for Certificates {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The private key must never be printed.
        let mut shown = f.debug_struct("Certificates");
        if let Source::Files { files, .. } = &self.source {
            shown.field("files", files);
        }
        shown.finish_non_exhaustive()
    }
}

/// TLS configurations for new connections.
struct TlsConfigs {
    chain: Vec<CertificateDer<'static>>,
    server: Arc<ServerConfig>,
    /// The same configuration with ALPN for HTTP.
    http_server: Arc<ServerConfig>,
    /// Configuration for outgoing connections; `None` unless the certificates are for connections between nodes.
    client: Option<Arc<ClientConfig>>,
}

/// Content of the certificate files.
#[derive(PartialEq, Eq)]
struct PemFiles {
    certificate: Vec<u8>,
    key: Vec<u8>,
    authorities: Vec<u8>,
}

impl Certificates {
    /// Reads the certificate files. `clock` provides the time for checking whether a client's certificate has expired.
    ///
    /// # Errors
    /// The file that is missing or not usable, and the reason.
    pub async fn load(files: CertificateFiles, clock: Clock) -> Result<Arc<Certificates>, CertificateError> {
        let pem_files = read(&files).await?;
        let current = RwLock::new(configs_from_files(&files, &pem_files, &clock)?);
        let source = Source::Files { files, seen: Mutex::new(Ok(pem_files)) };
        Ok(Arc::new(Certificates { source, clock, current }))
    }

    /// Creates the certificates of a node whose cluster has its own authority ([`ClientAuth::PeerOrAnonymous`]).
    /// Private keys are drawn from `entropy` and are never written to disk.
    pub fn from_authority(
        authority: Arc<CertificateAuthority>,
        clock: Clock,
        entropy: Entropy,
    ) -> Arc<Certificates> {
        let now_us = clock.wall_micros();
        let current = RwLock::new(configs_from_authority(&authority, &clock, &entropy, now_us));
        let source = Source::Own { authority, entropy, made: Mutex::new(now_us) };
        Arc::new(Certificates { source, clock, current })
    }

    /// Checks for new certificates every `period`, until `end` completes.
    pub async fn run_renewal(self: Arc<Self>, period: Duration, end: impl Future<Output = ()> + Send) {
        let mut end = pin!(end);
        while runtime::time::timeout(period, &mut end).await.is_none() {
            match self.refresh().await {
                None => {}
                Some(Ok(())) => tracing::info!(certificates = ?self, "new certificates are in use"),
                Some(Err(error)) => {
                    tracing::warn!(%error, "new certificates do not work; the old ones stay");
                }
            }
        }
    }

    /// Checks once for new certificates. Returns `None` if the files have not changed, or if a certificate of the
    /// cluster's own authority is not due for renewal.
    ///
    /// # Errors
    /// The file that is not usable, and the reason. The previous certificates then remain in use.
    pub async fn refresh(&self) -> Option<Result<(), CertificateError>> {
        let (files, seen) = match &self.source {
            Source::Files { files, seen } => (files, seen),
            Source::Own { authority, entropy, made } => {
                let mut made = made.lock();
                let now_us = self.clock.wall_micros();
                // After the clock was set back, the certificate seems to have been created in the future. It is then
                // renewed too.
                if now_us.abs_diff(*made) < RENEW_US {
                    return None;
                }
                *made = now_us;
                self.set(configs_from_authority(authority, &self.clock, entropy, now_us));
                return Some(Ok(()));
            }
        };
        let found = read(files).await;
        let mut seen = seen.lock();
        if *seen == found {
            return None;
        }
        let outcome = match &found {
            Ok(pem_files) => {
                configs_from_files(files, pem_files, &self.clock).map(|configs| self.set(configs))
            }
            Err(error) => Err(error.clone()),
        };
        *seen = found;
        Some(outcome)
    }

    fn set(&self, configs: TlsConfigs) {
        *self.current.write() = configs;
    }

    /// Returns the certificate that is in use and its intermediate certificates, DER-encoded.
    pub fn chain(&self) -> Vec<CertificateDer<'static>> {
        self.current.read().chain.clone()
    }

    /// Returns the configuration for new incoming connections.
    pub fn server_config(&self) -> Arc<ServerConfig> {
        self.current.read().server.clone()
    }

    /// Returns the configuration for new incoming connections of HTTP. The client learns with ALPN that the server
    /// speaks HTTP/2 and HTTP/1.1.
    pub fn http_server_config(&self) -> Arc<ServerConfig> {
        self.current.read().http_server.clone()
    }

    /// Returns the configuration for new outgoing connections; `None` unless the certificates are for connections
    /// between nodes ([`ClientAuth::Peer`]).
    pub fn client_config(&self) -> Option<Arc<ClientConfig>> {
        self.current.read().client.clone()
    }
}

async fn read(files: &CertificateFiles) -> Result<PemFiles, CertificateError> {
    let certificate = read_one(&files.certificate).await?;
    let key = read_one(&files.key).await?;
    let authorities = match &files.client_auth {
        Some((_, file)) => read_one(file).await?,
        None => Vec::new(),
    };
    Ok(PemFiles { certificate, key, authorities })
}

pub(crate) async fn read_one(file: &Path) -> Result<Vec<u8>, CertificateError> {
    let text = runtime::operator_files::read_text(file, FILE_BYTES_MAX).await;
    text.map(String::into_bytes).map_err(|error| file_error(file, error))
}

/// Returns the first certificate of a file in PEM, in the encoding DER.
///
/// # Errors
/// If the file cannot be read, or has no certificate.
pub async fn read_certificate(file: &Path) -> Result<Vec<u8>, CertificateError> {
    Ok(certificates(file, &read_one(file).await?)?[0].to_vec())
}

/// Certificate and key of a server, and the authorities whose client certificates the server accepts.
struct ServerCredentials {
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
    client_auth: Option<(ClientAuth, Arc<RootCertStore>)>,
}

fn configs_from_files(
    files: &CertificateFiles,
    pem_files: &PemFiles,
    clock: &Clock,
) -> Result<TlsConfigs, CertificateError> {
    let chain = certificates(&files.certificate, &pem_files.certificate)?;
    let key = PrivateKeyDer::from_pem_slice(&pem_files.key).map_err(|error| {
        file_error(&files.key, format!("no private key in PEM, or it is encrypted: {error}"))
    })?;
    // Loads the key separately first, so that an error names the right file.
    let provider = ring::default_provider();
    provider.key_provider.load_private_key(key.clone_key()).map_err(|error| file_error(&files.key, error))?;
    let client_auth = match &files.client_auth {
        Some((auth, file)) => Some((*auth, roots(file, &pem_files.authorities)?)),
        None => None,
    };
    configure(ServerCredentials { chain, key, client_auth }, clock).map_err(|error| {
        file_error(&files.certificate, format!("does not go with {}: {error}", files.key.display()))
    })
}

/// Creates a certificate of the cluster's own authority, and the TLS configurations that use it.
fn configs_from_authority(
    authority: &CertificateAuthority,
    clock: &Clock,
    entropy: &Entropy,
    now_us: u64,
) -> TlsConfigs {
    let (certificate, key) = authority.sign(entropy, now_us);
    let client_auth = Some((ClientAuth::PeerOrAnonymous, authority.public_key().roots()));
    let server_credentials = ServerCredentials { chain: vec![certificate], key, client_auth };
    configure(server_credentials, clock).expect("the certificate matches the key with which it was created")
}

fn configure(server_credentials: ServerCredentials, clock: &Clock) -> Result<TlsConfigs, rustls::Error> {
    let provider = Arc::new(ring::default_provider());
    let time = Arc::new(ClockTimeProvider(clock.clone()));
    let ServerCredentials { chain, key, client_auth } = server_credentials;
    let versions = match &client_auth {
        Some((auth, _)) if auth.is_between_peers() => &[&version::TLS13][..],
        _ => rustls::DEFAULT_VERSIONS,
    };
    let (clients, client) = match client_auth {
        None => (WebPkiClientVerifier::no_client_auth(), None),
        Some((auth, roots)) => {
            let clients = verifier(auth, &roots, &provider)?;
            let client = auth.is_between_peers().then(|| {
                let config = trusting(roots, clock)?.with_client_auth_cert(chain.clone(), key.clone_key())?;
                Ok::<_, rustls::Error>(Arc::new(without_resumption(config)))
            });
            (clients, client.transpose()?)
        }
    };
    let mut server = ServerConfig::builder_with_details(provider, time)
        .with_protocol_versions(versions)?
        .with_client_cert_verifier(clients)
        .with_single_cert(chain.clone(), key)?;
    // Session resumption is off. Connections are long-lived, so resumption would save clients little. It would need
    // memory for each closed connection, and would still accept clients whose authority is no longer trusted.
    server.session_storage = Arc::new(NoServerSessionStorage {});
    server.send_tls13_tickets = 0;
    if client.is_some() {
        server.alpn_protocols = vec![MEMBER_PROTOCOL.to_vec()];
    }
    let mut http_server = server.clone();
    http_server.alpn_protocols = HTTP_VERSIONS.map(|name| name.as_bytes().to_vec()).into();
    Ok(TlsConfigs { chain, server: Arc::new(server), http_server: Arc::new(http_server), client })
}

/// Returns the client configuration of a node that is not in the cluster yet and presents no certificate.
pub(crate) fn anonymous_config(roots: Arc<RootCertStore>, clock: &Clock) -> Arc<ClientConfig> {
    let config = trusting(roots, clock).expect("the provider supports TLS 1.3").with_no_client_auth();
    Arc::new(without_resumption(config))
}

/// Begins a client configuration that trusts every server with a certificate signed by `roots`.
fn trusting(
    roots: Arc<RootCertStore>,
    clock: &Clock,
) -> Result<ConfigBuilder<ClientConfig, WantsClientCert>, rustls::Error> {
    let provider = Arc::new(ring::default_provider());
    let any = Arc::new(AnyNameVerifier { roots, algorithms: provider.signature_verification_algorithms });
    let config = ClientConfig::builder_with_details(provider, Arc::new(ClockTimeProvider(clock.clone())));
    let config = config.with_protocol_versions(&[&version::TLS13])?;
    Ok(config.dangerous().with_custom_certificate_verifier(any))
}

fn without_resumption(mut config: ClientConfig) -> ClientConfig {
    config.resumption = Resumption::disabled();
    config.enable_sni = false;
    config
}

fn certificates(file: &Path, pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, CertificateError> {
    let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
    match found {
        Ok(found) if !found.is_empty() => Ok(found),
        Ok(_) => Err(file_error(file, "no certificate in PEM")),
        Err(error) => Err(file_error(file, error)),
    }
}

pub(crate) fn roots(file: &Path, pem: &[u8]) -> Result<Arc<RootCertStore>, CertificateError> {
    let mut roots = RootCertStore::empty();
    for authority in certificates(file, pem)? {
        roots.add(authority).map_err(|error| file_error(file, error))?;
    }
    Ok(Arc::new(roots))
}

fn verifier(
    auth: ClientAuth,
    roots: &Arc<RootCertStore>,
    provider: &Arc<CryptoProvider>,
) -> Result<Arc<dyn ClientCertVerifier>, rustls::Error> {
    let builder = WebPkiClientVerifier::builder_with_provider(roots.clone(), provider.clone());
    let builder = match auth {
        ClientAuth::Want | ClientAuth::PeerOrAnonymous => builder.allow_unauthenticated(),
        ClientAuth::Need | ClientAuth::Peer => builder,
    };
    builder.build().map_err(|error| rustls::Error::General(error.to_string()))
}

/// Accepts every server certificate that one of the authorities has signed, without checking the name: see
/// [`ClientAuth::Peer`].
#[derive(Debug)]
struct AnyNameVerifier {
    roots: Arc<RootCertStore>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for AnyNameVerifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let certificate = ParsedCertificate::try_from(certificate)?;
        let algorithms = self.algorithms.all;
        verify_server_cert_signed_by_trust_anchor(&certificate, &self.roots, intermediates, now, algorithms)?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls12_signature(message, certificate, signed, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, certificate, signed, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

/// Gives rustls the time of [`runtime::Clock`].
#[derive(Debug)]
pub(crate) struct ClockTimeProvider(pub(crate) Clock);

impl TimeProvider for ClockTimeProvider {
    fn current_time(&self) -> Option<UnixTime> {
        Some(UnixTime::since_unix_epoch(Duration::from_micros(self.0.wall_micros())))
    }
}
