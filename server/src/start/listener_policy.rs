//! Decides what the listeners of the client protocols demand: a login, and TLS.
//!
//! On loopback addresses, nothing is demanded unless the settings say so. On other addresses, clients must log in and
//! use TLS, because clients of every protocol may send their passwords as plain text. A protocol without TLS needs the
//! setting `tls = "off"` there. The option `--insecure` lifts these rules.

use std::{collections::BTreeMap, net::SocketAddr, path::PathBuf};

use super::{args::StartArgs, listeners};
use crate::{
    exit::{ExitError, ExitReason, invalid_setting},
    protocols::Protocol,
    settings::Settings,
    tls_settings::{CertificateSource, TlsSetting},
};

/// Requirements for the clients of a node: a login, and TLS for each protocol.
#[derive(Clone, Debug)]
pub(crate) struct ListenerPolicy {
    /// Says whether this node demands logins. `None` if neither the operator nor an address has decided it.
    pub(crate) requires_login: Option<bool>,
    tls: BTreeMap<Protocol, TlsSetting>,
    /// Addresses that other machines can reach. Empty with `--insecure`.
    exposed: BTreeMap<Protocol, SocketAddr>,
    data_dir: PathBuf,
}

impl ListenerPolicy {
    /// Derives the policy from the listen addresses and the settings.
    ///
    /// # Errors
    /// If the settings allow access from other machines without a login or without TLS.
    pub(crate) fn new(options: &StartArgs, settings: &Settings) -> Result<ListenerPolicy, ExitError> {
        let (mut tls, mut exposed) = (BTreeMap::new(), BTreeMap::new());
        for protocol in listeners::all(options) {
            let setting = settings.tls(protocol);
            let (name, needed) =
                (protocol.name(), if protocol.has_tls() { TlsSetting::Required } else { TlsSetting::Off });
            if !protocol.has_tls() && setting.is_some_and(|setting| setting != needed) {
                return Err(invalid_setting(format!(
                    "{name}.tls must be `off`, because its clients cannot use TLS"
                )));
            }
            let address = listeners::listen_address_of(options, protocol);
            // The protocol `node` may listen anywhere, because it authenticates peers with certificates.
            let is_exposed = |address: &SocketAddr| {
                !address.ip().is_loopback() && !options.insecure && protocol != Protocol::Node
            };
            let Some(address) = address.filter(is_exposed) else {
                tls.insert(protocol, setting.unwrap_or(TlsSetting::Off));
                continue;
            };
            if !protocol.has_tls() && setting.is_none() {
                let why = format!(
                    "its clients cannot use TLS, so whoever can read the traffic can read and change their data. To accept \
                     this, set {name}.tls to `off`. Clients must still log in"
                );
                return Err(insecure(protocol, address, &why));
            }
            if setting.is_some_and(|setting| setting != needed) {
                let why =
                    format!("clients could send passwords without encryption; set {name}.tls to `required`");
                return Err(insecure(protocol, address, &why));
            }
            if settings.requires_login() == Some(false) {
                return Err(insecure(protocol, address, "auth.required is false; remove this setting"));
            }
            tls.insert(protocol, needed);
            exposed.insert(protocol, address);
        }
        if let Some(name) =
            settings.listeners_with_tls().find(|own| !tls.contains_key(own)).map(Protocol::name)
        {
            return Err(invalid_setting(format!(
                "{name}.tls is set, but --listen {name}=IP:PORT is missing"
            )));
        }
        let implied = if exposed.is_empty() { options.insecure.then_some(false) } else { Some(true) };
        let requires_login = settings.requires_login().or(implied);
        if requires_login == Some(true) && options.in_memory {
            let why = "--in-memory excludes logins, because the first user is created with the help of the data \
                       directory; --insecure allows access without a login";
            return Err(invalid_setting(why.to_owned()));
        }
        Ok(ListenerPolicy { requires_login, tls, exposed, data_dir: options.data_dir.clone() })
    }

    /// Returns the policy with the cluster's decision about logins.
    pub(crate) fn with_login(self, requires_login: bool) -> ListenerPolicy {
        ListenerPolicy { requires_login: Some(requires_login), ..self }
    }

    /// Returns the TLS setting of a protocol.
    pub(crate) fn tls(&self, protocol: Protocol) -> TlsSetting {
        self.tls.get(&protocol).copied().unwrap_or_default()
    }

    /// Returns the source of the certificates for the client protocols, if there is one. `own` is the certificate that
    /// `holdfast certificate` has created.
    pub(crate) fn certificates(
        &self,
        settings: &Settings,
        own: Option<PathBuf>,
    ) -> Result<Option<CertificateSource>, ExitError> {
        settings.certificates(own, self.first_with_tls().map(|protocol| self.missing_certificate(protocol)))
    }

    /// Returns a protocol that needs a certificate, if there is one.
    fn first_with_tls(&self) -> Option<Protocol> {
        self.tls.iter().find(|(_, setting)| **setting != TlsSetting::Off).map(|(protocol, _)| *protocol)
    }

    /// Returns the error for a protocol that needs a certificate while there is none.
    fn missing_certificate(&self, protocol: Protocol) -> ExitError {
        let Some(address) = self.exposed.get(&protocol) else {
            let why = format!(
                "{}.tls needs tls.certificate and tls.key, or a certificate from `holdfast certificate HOST...`",
                protocol.name()
            );
            return invalid_setting(why);
        };
        let directory = self.data_dir.display();
        let why = format!(
            "clients must use TLS and log in. Create a certificate for the names and addresses of this machine, start \
             the node again, and create the first user:\n\n    \
             holdfast certificate HOST... --data-dir {directory}\n    \
             holdfast user add NAME --superuser --data-dir {directory}\n"
        );
        insecure(protocol, *address, &why)
    }
}

/// Returns the error for a listener that other machines can reach, although the rules for this are violated.
fn insecure(protocol: Protocol, address: SocketAddr, why: &str) -> ExitError {
    let message = format!(
        "the protocol {} would listen on {address}, which other machines can reach: {why}\nOr add --insecure, which \
         allows access without TLS and without a login",
        protocol.name()
    );
    ExitError::new(ExitReason::Insecure, message)
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    fn policy(arguments: &str) -> Result<ListenerPolicy, ExitError> {
        let line = ["start"].into_iter().chain(arguments.split_whitespace());
        let options = StartArgs::try_parse_from(line).expect(arguments);
        ListenerPolicy::new(&options, &Settings::read(None, &options.settings())?)
    }

    #[test]
    fn a_protocol_without_tls_needs_a_setting_and_logins_beyond_loopback() {
        let error = policy("--listen hdfs=10.0.0.1:8020").expect_err("the lack of TLS is not accepted");
        assert!(error.exit == ExitReason::Insecure && error.message.contains("set hdfs.tls to `off`"));
        let accepted = policy("--listen hdfs=10.0.0.1:8020 --set hdfs.tls=off").expect("a valid policy");
        assert!(accepted.requires_login == Some(true) && accepted.first_with_tls().is_none());
        assert_eq!(
            policy("--set hdfs.tls=required").expect_err("there is no TLS").exit,
            ExitReason::Settings
        );
    }

    #[test]
    fn loopback_listeners_demand_nothing_unless_the_settings_say_so() {
        for arguments in ["", "--listen node=10.0.0.1:7071", "--insecure --listen cql=0.0.0.0:9042"] {
            let policy = policy(arguments).expect("a valid policy");
            assert!(policy.requires_login != Some(true) && policy.first_with_tls().is_none(), "{arguments}");
        }
        let policy =
            policy("--insecure --set auth.required=true --set http.tls=optional").expect("a valid policy");
        assert_eq!(policy.requires_login, Some(true));
        assert_eq!(policy.first_with_tls(), Some(Protocol::Http));
        assert_eq!(policy.missing_certificate(Protocol::Http).exit, ExitReason::Settings);
    }

    #[test]
    fn listeners_that_other_machines_can_reach_demand_tls_and_a_login() {
        let exposed = policy("--listen zookeeper=10.0.0.1:2181").expect("a valid policy");
        assert_eq!(exposed.requires_login, Some(true));
        for protocol in Protocol::all() {
            let is_demanded = exposed.tls(protocol) == TlsSetting::Required;
            assert_eq!(is_demanded, protocol == Protocol::of(&zookeeper::PROTOCOL), "{protocol:?}");
        }
        let error = exposed.missing_certificate(Protocol::of(&zookeeper::PROTOCOL));
        assert_eq!(error.exit, ExitReason::Insecure);
        for part in
            ["zookeeper", "holdfast certificate HOST...", "holdfast user add NAME --superuser", "--insecure"]
        {
            assert!(error.message.contains(part), "{}", error.message);
        }
        for (settings, wanted) in [
            ("--set zookeeper.tls=optional", "zookeeper.tls"),
            ("--set zookeeper.tls=off", "zookeeper.tls"),
            ("--set auth.required=false", "auth.required"),
        ] {
            let error = policy(&format!("--listen zookeeper=10.0.0.1:2181 {settings}")).expect_err(settings);
            assert!(
                error.exit == ExitReason::Insecure && error.message.contains(wanted),
                "{}",
                error.message
            );
        }
        let error = policy("--in-memory --set auth.required=true").expect_err("nobody could create a user");
        assert_eq!(error.exit, ExitReason::Settings);
    }

    #[test]
    fn a_certificate_is_needed_only_if_a_protocol_has_tls() {
        let has_source = |arguments: &str, own: Option<&str>| {
            let source = policy(arguments)?.certificates(&Settings::read(None, &[])?, own.map(PathBuf::from));
            source.map(|source| source.is_some())
        };
        let with_tls = "--set zookeeper.tls=optional";
        let error = has_source(with_tls, None).expect_err("there is no certificate");
        assert!(error.message.contains("zookeeper.tls needs tls.certificate"), "{}", error.message);
        assert_eq!(has_source(with_tls, Some("server.pem")).ok(), Some(true));
        assert_eq!(has_source("", Some("server.pem")).ok(), Some(false));
    }
}
