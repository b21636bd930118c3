//! Reads the TLS settings, and chooses the certificate files.

use std::{path::PathBuf, time::Duration};

use core_types::Error;
use protocol_common::{SettingsSection, any_value, within};
use serde::Deserialize;
use tls::{CertificateFiles, ClientAuth};

use crate::exit::{ExitError, invalid_setting};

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
#[derive(Clone, Copy, Debug, Default, Deserialize, serde::Serialize, PartialEq, Eq)]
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
    pub(crate) files: CertificateFiles,
    pub(crate) period: Duration,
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
    /// settings contradict each other. `error_if_missing` is `None` if no protocol needs a certificate.
    pub(crate) fn plan(
        &self,
        own: Option<PathBuf>,
        error_if_missing: Option<ExitError>,
    ) -> Result<Option<CertificateSource>, ExitError> {
        let (certificate, key) = match (&self.certificate, &self.key) {
            (Some(certificate), Some(key)) => (certificate.clone(), key.clone()),
            (None, None) => {
                if let Some(error) = error_if_missing {
                    let own = own.ok_or(error)?;
                    return self.source(own.clone(), own).map(Some);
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
