//! STARTUP: accepts a new connection if the server supports the CQL version and the compression that the client asks
//! for. Other options, such as the driver's name and version, are only shown in `system_views.clients`. The response
//! tells the client whether it must log in.

use std::collections::BTreeMap;

use super::{Handle, Operation};
use crate::{
    handler::{CqlConnectionHandler, HandshakeStage},
    wire::{
        Version,
        compression::Compression,
        frame::Frame,
        opcode, request,
        response::{self, ErrorResponse, ResponseHeader},
    },
};

pub(super) const ROW: Operation = Operation {
    opcode: opcode::STARTUP,
    name: "STARTUP",
    stage: Some(HandshakeStage::Established),
    handle: Handle::Connection(handle),
};

/// Name of Cassandra's class that checks names and passwords. Drivers know it, and some accept no other class.
const PASSWORD_AUTHENTICATOR: &str = "org.apache.cassandra.auth.PasswordAuthenticator";

fn handle(
    handler: &mut CqlConnectionHandler,
    head: &mut ResponseHeader,
    frame: Frame,
) -> Result<(), ErrorResponse> {
    let options = request::startup(frame)?;
    let compression = check(&options, head.version)?;
    handler.client().on_startup(head.version, options);
    // The response is never compressed and has no segment.
    let must_log_in = handler.connection().principal().is_none();
    handler.connection().respond(*head, |out| match must_log_in {
        true => response::authenticate(out, *head, PASSWORD_AUTHENTICATOR),
        false => response::ready(out, *head),
    });
    handler.on_startup(head.version, compression);
    Ok(())
}

/// Checks the options, and returns the compression that the client asks for.
fn check(
    options: &BTreeMap<String, String>,
    protocol: Version,
) -> Result<Option<Compression>, ErrorResponse> {
    let value =
        |name: &str| options.iter().find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value);
    let Some(version) = value("CQL_VERSION") else {
        return Err(ErrorResponse::protocol("Missing value CQL_VERSION in STARTUP message"));
    };
    let major: Option<u32> = version.split('.').next().and_then(|major| major.parse().ok());
    if major.is_none_or(|major| major < 3) {
        return Err(ErrorResponse::protocol(format!(
            "CQL version {version} is not supported by the binary protocol (supported version are >= 3.0.0)"
        )));
    }
    let Some(algorithm) = value("COMPRESSION") else { return Ok(None) };
    let algorithm = algorithm.to_lowercase();
    match Compression::from_name(&algorithm) {
        Some(Compression::Snappy) if protocol >= Version::V5 => {
            Err(ErrorResponse::protocol("Snappy compression is not supported in protocol V5"))
        }
        Some(compression) => Ok(Some(compression)),
        None => Err(ErrorResponse::protocol(format!("Unknown compression algorithm: {algorithm}"))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with(options: &[(&str, &str)]) -> Result<Option<Compression>, ErrorResponse> {
        in_version(Version::V4, options)
    }

    fn in_version(protocol: Version, options: &[(&str, &str)]) -> Result<Option<Compression>, ErrorResponse> {
        let options = options.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
        check(&options.collect(), protocol)
    }

    #[test]
    fn options_of_drivers_are_accepted() {
        for version in ["3.0.0", "3.4.7", "3.4.5", "4.0.0"] {
            assert_eq!(with(&[("CQL_VERSION", version), ("DRIVER_CONFIG", "{}")]), Ok(None), "{version}");
        }
        for (name, compression) in [("LZ4", Compression::Lz4), ("snappy", Compression::Snappy)] {
            assert_eq!(with(&[("CQL_VERSION", "3.4.7"), ("compression", name)]), Ok(Some(compression)));
        }
    }

    #[test]
    fn unsupported_versions_and_compression_are_rejected() {
        assert!(with(&[]).is_err());
        assert!(with(&[("CQL_VERSION", "2.0.0")]).is_err());
        assert!(with(&[("CQL_VERSION", "new")]).is_err());
        assert!(with(&[("CQL_VERSION", "3.4.7"), ("COMPRESSION", "zstd")]).is_err());
    }

    #[test]
    fn version_5_has_only_lz4() {
        let compression = |name| in_version(Version::V5, &[("CQL_VERSION", "3.0.0"), ("COMPRESSION", name)]);
        assert_eq!(compression("lz4"), Ok(Some(Compression::Lz4)));
        assert!(compression("snappy").is_err());
    }
}
