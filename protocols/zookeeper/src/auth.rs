//! Authentication ids of a connection, which access control lists refer to.
//!
//! Every connection has an id for its IP address. A connection with a client certificate also has an id of scheme
//! `x509`, the certificate's subject. Credentials add an id of scheme `digest`, which consists of the user's name and a
//! hash of name and password. A login with SASL adds an id of scheme `sasl`, the name of the role. The operator's
//! credentials also add the id `super`, which may do everything. Clients that have logged in as a superuser have this
//! id too.
//!
//! Ids belong to the connection, not to the session. A client that reattaches its session must send its credentials
//! again. A request keeps the ids that the connection had when the request arrived. Log entries contain these ids, so
//! that every replica can check the access control lists by itself.

use std::net::IpAddr;

use api::{AccessRules, Login, Principal};
use base64ct::{Base64, Encoding};
use protocol_common::{certificate_subject, is_distinguished_name};
use sha1::{Digest, Sha1};

/// Maximum number of ids of a connection. A connection has one id for its address, and one or two ids for each user.
const MAX_IDS: usize = 32;

/// Maximum total length of a connection's ids, in bytes. The length is limited because every log entry contains the
/// ids.
const MAX_BYTES: usize = 8 << 10;

/// Scheme of the operator's id, which may do everything.
pub(crate) const SUPER: &str = "super";

/// Scheme of the ids of clients with a certificate.
const X509: &str = "x509";

/// Scheme of the ids of clients that have logged in with SASL.
pub(crate) const SASL: &str = "sasl";

/// An authentication id. The scheme `digest` has ids of the form `user:hash`, `ip` has addresses, `x509` has the names
/// of subjects, and `sasl` has the names of roles. The id of `super` is empty.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct AuthId<'a> {
    /// Kind of the id.
    pub(crate) scheme: &'a str,
    /// Identity within the scheme.
    pub(crate) id: &'a str,
}

impl<'a> AuthId<'a> {
    /// Returns true if the client has proven its identity, with credentials or with a private key. An IP address is no
    /// proof.
    pub(crate) fn is_authenticated(self) -> bool {
        matches!(self.scheme, "digest" | X509 | SASL)
    }

    /// Returns the user name that whoAmI shows for this id.
    pub(crate) fn user(self) -> &'a str {
        match self.scheme {
            "digest" => self.id.split(':').next().unwrap_or_default(),
            "ip" | X509 | SASL => self.id,
            _ => "",
        }
    }

    /// Returns true if an entry of an access control list with the id `pattern` applies to this id. The caller must
    /// have checked that both have the same scheme.
    pub(crate) fn matches(self, pattern: &str) -> bool {
        match self.scheme {
            "ip" => IpRange::parse(pattern).is_some_and(|network| network.contains(self.id)),
            _ => self.id == pattern,
        }
    }
}

/// Returns true if an access control list may contain this id.
pub(crate) fn is_valid(scheme: &str, id: &str) -> bool {
    match scheme {
        "ip" => IpRange::parse(id).is_some(),
        // ZooKeeper accepts additional colons at the end, because Java's `split` drops empty parts there.
        "digest" => id.trim_end_matches(':').matches(':').count() == 1,
        X509 => is_distinguished_name(id),
        SASL => is_sasl_name(id),
        _ => false,
    }
}

/// Returns true if ZooKeeper accepts this name of a SASL user. A name with `@` must be a Kerberos principal:
/// `name@realm` or `name/host@realm`.
fn is_sasl_name(name: &str) -> bool {
    name.split_once('@')
        .is_none_or(|(user, realm)| user.matches('/').count() <= 1 && !realm.contains(['/', '@']))
}

/// The ids of a connection, in the order in which it got them, and the role as which the client has logged in.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ConnectionIds {
    ids: Vec<(String, String)>,
    principal: Principal,
    /// True if the client has logged in as a superuser.
    is_superuser: bool,
}

impl ConnectionIds {
    /// Returns the ids of a new connection with this address and client certificate. The certificate adds no id if its
    /// subject cannot be read or is too long.
    pub(crate) fn of(address: IpAddr, certificate: Option<&[u8]>) -> ConnectionIds {
        let ids = vec![("ip".to_owned(), address_text(address))];
        let mut identity = ConnectionIds { ids, principal: Principal::Anonymous, is_superuser: false };
        let subject = certificate.and_then(certificate_subject);
        if let Some(subject) = subject.filter(|subject| subject.len() <= MAX_BYTES / 2) {
            identity.add(X509, &subject);
        }
        identity
    }

    pub(crate) fn ids(&self) -> impl Iterator<Item = AuthId<'_>> + Clone {
        let superuser = self.is_superuser.then_some(AuthId { scheme: SUPER, id: "" });
        self.ids.iter().map(|(scheme, id)| AuthId { scheme, id }).chain(superuser)
    }

    /// Returns the principal whose permissions the connection has.
    pub(crate) fn principal(&self) -> &Principal {
        &self.principal
    }

    /// Returns the client's login, if it has logged in.
    pub(crate) fn login(&self) -> Option<&Login> {
        match &self.principal {
            Principal::User(login) => Some(login),
            Principal::Anonymous | Principal::Node => None,
        }
    }

    /// Returns true if the client has already logged in as another role than `principal`.
    pub(crate) fn has_other_role(&self, principal: &Principal) -> bool {
        match (&self.principal, principal) {
            (Principal::User(first), Principal::User(second)) => first.role != second.role,
            _ => false,
        }
    }

    pub(crate) fn certificate_subject(&self) -> Option<&str> {
        self.ids().find(|id| id.scheme == X509).map(|id| id.id)
    }

    /// Returns a copy with the ids that the credentials prove. Returns `None` if the credentials prove nothing, or if
    /// the ids would become too many or too long. `super_digest` is the operator's `user:hash`.
    pub(crate) fn with(
        &self,
        scheme: &str,
        credentials: Option<&[u8]>,
        super_digest: Option<&str>,
    ) -> Option<ConnectionIds> {
        let mut extended = self.clone();
        match scheme {
            // The connection has this id already.
            "ip" => {}
            // A connection with a certificate has this id already.
            X509 => _ = extended.ids().find(|id| id.scheme == X509)?,
            "digest" => {
                let digest = digest(&String::from_utf8_lossy(credentials?));
                if super_digest == Some(&*digest) {
                    extended.add(SUPER, "");
                }
                extended.add(scheme, &digest);
            }
            _ => return None,
        }
        extended.within_limits()
    }

    /// Returns a copy with the id of a user who has logged in with SASL. Returns `None` if the ids would become too
    /// many or too long.
    pub(crate) fn with_sasl_user(&self, name: &str) -> Option<ConnectionIds> {
        let mut extended = self.clone();
        extended.add(SASL, name);
        extended.within_limits()
    }

    /// Returns the same ids for a client that has logged in as `principal`. A superuser also gets the id `super`.
    pub(crate) fn logged_in(self, principal: Principal, access_rules: &AccessRules) -> ConnectionIds {
        let is_superuser =
            matches!(&principal, Principal::User(login) if access_rules.is_superuser(&login.name));
        ConnectionIds { principal, is_superuser, ..self }
    }

    /// Returns `None` if the ids are too many or too long.
    fn within_limits(self) -> Option<ConnectionIds> {
        let bytes: usize = self.ids.iter().map(|(scheme, id)| scheme.len() + id.len()).sum();
        (self.ids.len() <= MAX_IDS && bytes <= MAX_BYTES).then_some(self)
    }

    fn add(&mut self, scheme: &str, id: &str) {
        if self.ids().all(|known| known != AuthId { scheme, id }) {
            self.ids.push((scheme.to_owned(), id.to_owned()));
        }
    }
}

/// Returns the `digest` id for `user:password`: the user, and a hash of the whole text. The hash is SHA-1 without a
/// salt, because clients compute the same hash when they name a user in an access control list.
fn digest(credentials: &str) -> String {
    let user = credentials.split(':').next().unwrap_or_default();
    format!("{user}:{}", Base64::encode_string(&Sha1::digest(credentials.as_bytes())))
}

/// Formats an address as in ZooKeeper, which does not shorten IPv6 addresses.
fn address_text(address: IpAddr) -> String {
    match address.to_canonical() {
        IpAddr::V4(address) => address.to_string(),
        IpAddr::V6(address) => address.segments().map(|segment| format!("{segment:x}")).join(":"),
    }
}

/// A range of IP addresses: an address, and the number of leading bits that must match.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct IpRange {
    address: IpAddr,
    bits: u32,
}

impl IpRange {
    /// Parses `address` or `address/bits`.
    fn parse(text: &str) -> Option<IpRange> {
        let (address, bits) =
            text.split_once('/').map_or((text, None), |(address, bits)| (address, Some(bits)));
        let address: IpAddr = address.parse().ok()?;
        let all = if address.is_ipv4() { 32 } else { 128 };
        let bits = bits.map_or(Some(all), |bits| bits.parse().ok())?;
        (bits <= all).then_some(IpRange { address, bits })
    }

    fn contains(self, address: &str) -> bool {
        match (self.address, address.parse()) {
            (IpAddr::V4(network), Ok(IpAddr::V4(address))) => {
                (u32::from(network) ^ u32::from(address)).leading_zeros() >= self.bits
            }
            (IpAddr::V6(network), Ok(IpAddr::V6(address))) => {
                (u128::from(network) ^ u128::from(address)).leading_zeros() >= self.bits
            }
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::sync::Arc;

    use core_types::RoleId;

    use super::*;

    fn someone() -> ConnectionIds {
        ConnectionIds::of("10.1.2.3".parse().unwrap(), None)
    }

    #[test]
    fn the_hash_is_the_one_that_clients_compute() {
        assert_eq!(digest("super:test"), "super:D/InIHSb7yEEbrWz8b9l71RjZJU=");
        assert_eq!(digest("pat:pass"), "pat:WHGn0d6WM4lGFEKDvqymXAwzUzA=");
    }

    #[test]
    fn credentials_add_ids_once() {
        let pat =
            someone().with("digest", Some(b"pat:pass"), Some("super:D/InIHSb7yEEbrWz8b9l71RjZJU=")).unwrap();
        assert_eq!(pat.ids().map(AuthId::user).collect::<Vec<_>>(), ["10.1.2.3", "pat"]);
        assert_eq!(pat.with("digest", Some(b"pat:pass"), None), Some(pat.clone()));
        assert_eq!(pat.with("ip", None, None), Some(pat.clone()));
        assert_eq!(pat.with("digest", None, None), None);
        assert_eq!(pat.with("world", Some(b"anyone"), None), None);
        let operator =
            pat.with("digest", Some(b"super:test"), Some("super:D/InIHSb7yEEbrWz8b9l71RjZJU=")).unwrap();
        assert!(operator.ids().any(|id| id.scheme == SUPER));
    }

    #[test]
    fn the_subject_of_a_certificate_is_an_id() {
        // A minimal certificate with the subject CN=client.
        let certificate = b"\x30\x1e\x30\x1c\x02\x01\x05\x30\x00\x30\x00\x30\x00\x30\x11\x31\x0f\
            \x30\x0d\x06\x03\x55\x04\x03\x0c\x06client";
        let client = ConnectionIds::of("10.1.2.3".parse().unwrap(), Some(certificate));
        let [address, id] = client.ids().collect::<Vec<_>>()[..] else { panic!("{client:?}") };
        assert_eq!((address.scheme, id), ("ip", AuthId { scheme: "x509", id: "CN=client" }));
        assert!(id.is_authenticated() && id.matches("CN=client") && !id.matches("CN=clients"));
        assert_eq!(id.user(), "CN=client");
        assert_eq!(client.with("x509", None, None), Some(client.clone()));
        assert_eq!(someone().with("x509", Some(b"CN=client"), None), None, "a name alone proves nothing");
        assert_eq!(ConnectionIds::of("10.1.2.3".parse().unwrap(), Some(b"no certificate")), someone());
        assert!(is_valid("x509", "CN=client") && !is_valid("x509", "client"));
    }

    #[test]
    fn a_login_with_sasl_is_an_id() {
        let pat = someone().with_sasl_user("pat").unwrap();
        let id = pat.ids().last().unwrap();
        assert_eq!((id, id.user()), (AuthId { scheme: "sasl", id: "pat" }, "pat"));
        assert!(id.is_authenticated() && id.matches("pat") && !id.matches("pat2"));
        assert_eq!(someone().with("sasl", Some(b"pat"), None), None, "a name alone proves nothing");
        assert_eq!(someone().with_sasl_user(&"p".repeat(MAX_BYTES)), None);
        for (name, valid) in [
            ("pat", true),
            ("a/b/c", true),
            ("pat@EXAMPLE", true),
            ("pat/host@EXAMPLE", true),
            ("pat/host/x@EXAMPLE", false),
            ("pat@EXAMPLE@COM", false),
            ("pat@EXAMPLE/host", false),
        ] {
            assert_eq!(is_valid("sasl", name), valid, "{name}");
        }
    }

    #[test]
    fn only_the_current_login_makes_a_client_a_superuser() {
        let role = |id, name: &str, is_superuser| {
            let (name, can_login) = (name.to_owned(), true);
            let (verifiers, member_of, grants, options) = Default::default();
            let role = api::Role {
                id: RoleId(id),
                name,
                is_superuser,
                can_login,
                verifiers,
                member_of,
                grants,
                options,
            };
            (role.name.clone(), Arc::new(role))
        };
        let roles = [role(1, "admin", true), role(2, "pat", false)].into();
        let login = |id, name: &str| {
            let (role, name, address) = (RoleId(id), name.to_owned(), "10.1.2.3".parse().unwrap());
            Principal::User(Arc::new(Login { role, name, protocol: "", address }))
        };
        let access_rules = AccessRules { roles, ..AccessRules::default() };
        let is_superuser = |client: &ConnectionIds| client.ids().any(|id| id.scheme == SUPER);
        let client = someone().logged_in(login(1, "admin"), &access_rules);
        assert!(is_superuser(&client) && client.login().is_some_and(|login| login.name == "admin"));
        assert!(client.has_other_role(&login(2, "pat")) && !client.has_other_role(&login(1, "admin")));
        assert!(!someone().has_other_role(&login(2, "pat")));
        assert!(!is_superuser(&client.logged_in(login(2, "pat"), &access_rules)));
    }

    #[test]
    fn a_connection_has_a_bounded_number_of_ids() {
        let mut identity = someone();
        for user in 0.. {
            match identity.with("digest", Some(format!("{user}:x").as_bytes()), None) {
                Some(more) => identity = more,
                None => break,
            }
        }
        assert_eq!(identity.ids().count(), MAX_IDS);
        assert_eq!(someone().with("digest", Some(&[b'u'; MAX_BYTES]), None), None);
    }

    #[test]
    fn ip_ranges_contain_only_addresses_of_the_same_family() {
        for (pattern, address, contains) in [
            ("10.1.2.3", "10.1.2.3", true),
            ("10.1.2.4", "10.1.2.3", false),
            ("10.0.0.0/8", "10.1.2.3", true),
            ("10.1.3.0/23", "10.1.2.3", true),
            ("10.1.4.0/23", "10.1.2.3", false),
            ("0.0.0.0/0", "10.1.2.3", true),
            ("::/0", "10.1.2.3", false),
            ("2001:db8::/32", "2001:db8:0:0:0:0:0:1", true),
            ("2001:db9::/32", "2001:db8:0:0:0:0:0:1", false),
            ("::1", "0:0:0:0:0:0:0:1", true),
        ] {
            assert!(is_valid("ip", pattern));
            assert_eq!(
                AuthId { scheme: "ip", id: address }.matches(pattern),
                contains,
                "{pattern} {address}"
            );
        }
        for broken in
            ["", "10.1.2", "10.1.2.3/33", "10.1.2.3/-1", "10.1.2.3/x", "::1/129", "host", "1.2.3.4/"]
        {
            assert!(!is_valid("ip", broken), "{broken}");
        }
    }

    #[test]
    fn an_id_of_scheme_digest_is_a_name_and_a_hash() {
        for (id, valid) in [
            ("u:h", true),
            (":h", true),
            ("u:h:", true),
            ("u:", false),
            ("u", false),
            ("a:b:c", false),
            ("", false),
        ] {
            assert_eq!(is_valid("digest", id), valid, "{id:?}");
        }
        assert!(!is_valid("world", "someone") && !is_valid("super", "") && !is_valid("auth", ""));
    }

    #[test]
    fn addresses_are_written_as_zookeeper_writes_them() {
        for (address, text) in [
            ("::1", "0:0:0:0:0:0:0:1"),
            ("::ffff:1.2.3.4", "1.2.3.4"),
            ("2001:db8::a", "2001:db8:0:0:0:0:0:a"),
        ] {
            assert_eq!(address_text(address.parse().unwrap()), text);
        }
    }
}
