//! Loads the TLS certificates for the client protocols, and reloads them when their files change.

use std::{sync::Arc, time::Duration};

use protocol_common::Shutdown;
use runtime::Clock;
use tls::Certificates;

use crate::{
    exit::{ExitError, ExitReason},
    tls_settings::{CertificateSource, TlsSetting},
};

/// Loaded certificates for the client protocols.
pub(crate) struct LoadedCertificates {
    pub(super) certificates: Arc<Certificates>,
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
            // `None` means that no protocol needs certificates, because `TlsSettings::plan` rejects the settings
            // otherwise.
            (Some(_), TlsSetting::Off) | (None, _) => protocol_common::TlsPolicy::Off,
        }
    }

    /// Reloads changed certificate files until shutdown.
    pub(crate) async fn run_renewal(self, mut shutdown: Shutdown) {
        self.certificates.run_renewal(self.period, async move { shutdown.wait().await }).await;
    }
}
