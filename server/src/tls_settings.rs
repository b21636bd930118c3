//! Reads the TLS settings, and loads the certificates for the client protocols.

use std::{path::PathBuf, sync::Arc, time::Duration};

use core_types::Error;
use protocol_common::{SettingsSection, Shutdown, any_value, within};
use runtime::Clock;
use serde::Deserialize;
use tls::{CertificateFiles, Certificates, ClientAuth};

use crate::{
    exit::{ExitError, ExitReason, invalid_setting},
    start::listener_policy::ListenerPolicy,
};

/// Default interval between checks for changed certificate files, in milliseconds. Users can set `tls.reload_ms` to a
/// value from 100 to 86,400,000. With the default, renewed certificates are loaded soon, and reading three small files
/// costs almost nothing.
const RELOAD_MS: u64 = 10_000;

/// The section `tls` of the settings.
#[derive(Clone, Debug)]
pub(crate) struct TlsSettings {
    certificate: Option<PathBuf>,
    key: Option<PathBuf>,
    client_ca: Option<PathBuf>,
    client_auth: Option<ClientAuthSetting>,
    reload_ms: Option<u64>,
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "lowercase")]
enum ClientAuthSetting {
    Want,
    Need,
}

/// The section `node` of the settings: certificates for the protocol between nodes. Users must set all three files or
/// none.
#[derive(Clone, Debug)]
pub(crate) struct PeerCertificates {
    certificate: Option<PathBuf>,
    key: Option<PathBuf>,
    ca: Option<PathBuf>,
}

impl PeerCertificates {
    pub(crate) fn read(section: &mut SettingsSection) -> Result<PeerCertificates, Error> {
        let mut path = |key| section.get(key, any_value);
        Ok(PeerCertificates { certificate: path("certificate")?, key: path("key")?, ca: path("ca")? })
    }

    /// Returns the certificate files, if they are set.
    pub(crate) fn files(&self) -> Result<Option<CertificateFiles>, ExitError> {
        match (&self.certificate, &self.key, &self.ca) {
            (Some(certificate), Some(key), Some(ca)) => Ok(Some(CertificateFiles {
                certificate: certificate.clone(),
                key: key.clone(),
                client_auth: Some((ClientAuth::Peer, ca.clone())),
            })),
            (None, None, None) => Ok(None),
            _ => {
                Err(invalid_setting("node.certificate, node.key and node.ca must be set together".to_owned()))
            }
        }
    }
}

/// The setting `tls` of a client protocol.
#[derive(Clone, Copy, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "lowercase")]
pub(crate) enum TlsSetting {
    /// Plaintext only.
    #[default]
    Off,
    /// TLS or plaintext, as the client chooses.
    Optional,
    /// TLS only.
    Required,
}

/// Certificate files to load, and how often to check them for changes.
#[derive(Debug)]
pub(crate) struct CertificateSource {
    files: CertificateFiles,
    period: Duration,
}

impl TlsSettings {
    pub(crate) fn read(section: &mut SettingsSection) -> Result<TlsSettings, Error> {
        Ok(TlsSettings {
            certificate: section.get("certificate", any_value)?,
            key: section.get("key", any_value)?,
            client_ca: section.get("client_ca", any_value)?,
            client_auth: section.get("client_auth", any_value)?,
            reload_ms: section.get("reload_ms", within(100, 86_400_000))?,
        })
    }

    /// Returns the certificate files to load, if there are any. `own` is a file with the certificate and the key that
    /// `holdfast certificate` has created. It is used only if the settings name no other certificate. Fails if the
    /// settings contradict each other.
    pub(crate) fn plan(
        &self,
        policy: &ListenerPolicy,
        own: Option<PathBuf>,
    ) -> Result<Option<CertificateSource>, ExitError> {
        let (certificate, key) = match (&self.certificate, &self.key) {
            (Some(certificate), Some(key)) => (certificate.clone(), key.clone()),
            (None, None) => {
                let first_with_tls = policy.first_with_tls();
                if let Some(own) = own.filter(|_| first_with_tls.is_some()) {
                    return self.source(own.clone(), own).map(Some);
                }
                if let Some(protocol) = first_with_tls {
                    return Err(policy.missing_certificate(protocol));
                }
                if self.client_ca.is_some() || self.client_auth.is_some() {
                    let why = "tls.client_ca and tls.client_auth need tls.certificate and tls.key";
                    return Err(invalid_setting(why.to_owned()));
                }
                return Ok(None);
            }
            (Some(_), None) => return Err(invalid_setting("tls.certificate needs tls.key".to_owned())),
            (None, Some(_)) => return Err(invalid_setting("tls.key needs tls.certificate".to_owned())),
        };
        self.source(certificate, key).map(Some)
    }

    fn source(&self, certificate: PathBuf, key: PathBuf) -> Result<CertificateSource, ExitError> {
        let clients = match (&self.client_ca, self.client_auth) {
            (Some(file), Some(ClientAuthSetting::Want)) => Some((ClientAuth::Want, file.clone())),
            (Some(file), Some(ClientAuthSetting::Need) | None) => Some((ClientAuth::Need, file.clone())),
            (None, None) => None,
            (None, Some(_)) => return Err(invalid_setting("tls.client_auth needs tls.client_ca".to_owned())),
        };
        let files = CertificateFiles { certificate, key, client_auth: clients };
        Ok(CertificateSource { files, period: Duration::from_millis(self.reload_ms.unwrap_or(RELOAD_MS)) })
    }
}

/// Loaded certificates for the client protocols.
pub(crate) struct LoadedCertificates {
    certificates: Arc<Certificates>,
    period: Duration,
}

impl LoadedCertificates {
    pub(crate) async fn read(
        source: CertificateSource,
        clock: Clock,
    ) -> Result<LoadedCertificates, ExitError> {
        let loaded = Certificates::load(source.files, clock).await;
        let certificates =
            loaded.map_err(|error| ExitError::new(ExitReason::Settings, format!("tls: {error}")))?;
        Ok(LoadedCertificates { certificates, period: source.period })
    }

    /// Returns the TLS policy of a protocol with the given setting.
    pub(crate) fn offer(
        loaded: Option<&LoadedCertificates>,
        tls_setting: TlsSetting,
    ) -> protocol_common::TlsPolicy {
        match (loaded, tls_setting) {
            (Some(LoadedCertificates { certificates, .. }), TlsSetting::Optional) => {
                protocol_common::TlsPolicy::Optional(certificates.clone())
            }
            (Some(LoadedCertificates { certificates, .. }), TlsSetting::Required) => {
                protocol_common::TlsPolicy::Required(certificates.clone())
            }
            // `None` means that no protocol needs certificates, because [`TlsSettings::plan`] rejects the settings
            // otherwise.
            (Some(_), TlsSetting::Off) | (None, _) => protocol_common::TlsPolicy::Off,
        }
    }

    /// Reloads changed certificate files until shutdown.
    pub(crate) async fn run_renewal(self, mut shutdown: Shutdown) {
        self.certificates.run_renewal(self.period, async move { shutdown.wait().await }).await;
    }
}
