//! Finds the credentials for a bucket, in the order in which the tools of AWS look for them.
//!
//! Keys come from environment variables or from the shared credentials file. Without keys, `object_store` asks for the
//! temporary credentials of a role: with a web identity, from the agent of a container, or from the metadata service of
//! the machine.

use std::{io, path::PathBuf};

use core_types::{Error, ErrorKind};
use http::HeaderValue;
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey, AwsCredential};
use runtime::operator_files;

use crate::{environment::Environment, location::parse_endpoint};

/// Maximum size of a file with credentials, in bytes.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// Variables that tell `object_store` where to ask for the credentials of a role.
const ROLE_VARIABLES: [(&str, AmazonS3ConfigKey); 8] = [
    ("AWS_WEB_IDENTITY_TOKEN_FILE", AmazonS3ConfigKey::WebIdentityTokenFile),
    ("AWS_ROLE_ARN", AmazonS3ConfigKey::RoleArn),
    ("AWS_ROLE_SESSION_NAME", AmazonS3ConfigKey::RoleSessionName),
    ("AWS_ENDPOINT_URL_STS", AmazonS3ConfigKey::StsEndpoint),
    ("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", AmazonS3ConfigKey::ContainerCredentialsRelativeUri),
    ("AWS_CONTAINER_CREDENTIALS_FULL_URI", AmazonS3ConfigKey::ContainerCredentialsFullUri),
    ("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", AmazonS3ConfigKey::ContainerAuthorizationTokenFile),
    ("AWS_EC2_METADATA_SERVICE_ENDPOINT", AmazonS3ConfigKey::MetadataEndpoint),
];

/// Tells `builder` the keys, or where to ask for the credentials of a role.
pub(crate) async fn configure(
    builder: AmazonS3Builder,
    environment: &Environment,
) -> Result<AmazonS3Builder, Error> {
    let keys = match keys_among("the environment", |name| environment.get(name))? {
        Some(keys) => Some(keys),
        None => keys_in_file(environment).await?,
    };
    let Some(AwsCredential { key_id, secret_key, token }) = keys else {
        return configure_role(builder, environment).await;
    };
    let builder = builder.with_access_key_id(key_id).with_secret_access_key(secret_key);
    Ok(token.into_iter().fold(builder, AmazonS3Builder::with_token))
}

/// Returns the token for the credentials agent of a container, if the environment has the token instead of the name of
/// its file.
pub(crate) fn container_token(environment: &Environment) -> Result<Option<HeaderValue>, Error> {
    let token = environment.get("AWS_CONTAINER_AUTHORIZATION_TOKEN").map(HeaderValue::from_str);
    token.transpose().map_err(|_| missing("AWS_CONTAINER_AUTHORIZATION_TOKEN is not usable"))
}

/// Returns the error for a process that has neither keys nor a role. `reason` explains why it has no role.
pub(crate) fn missing(reason: &str) -> Error {
    denied(format!(
        "no credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or write them into \
         ~/.aws/credentials (no role either: {reason})"
    ))
}

/// Checks that `credential` fits into a header. `object_store` would panic otherwise.
pub(crate) fn check(credential: &AwsCredential) -> Result<(), Error> {
    if [&credential.key_id].into_iter().chain(&credential.token).all(|text| is_printable(text.as_bytes())) {
        return Ok(());
    }
    Err(denied("the access key or the session token contains a character that is not printable".into()))
}

fn is_printable(text: &[u8]) -> bool {
    text.iter().all(|byte| (b' '..=b'~').contains(byte))
}

fn denied(message: String) -> Error {
    Error::new(ErrorKind::PermissionDenied, message)
}

/// Returns the keys among the values of `place`, or `None` if there are no keys.
fn keys_among<'a>(
    place: &str,
    value: impl Fn(&str) -> Option<&'a str>,
) -> Result<Option<AwsCredential>, Error> {
    let value = |name| value(name).map(str::to_owned);
    match (value("AWS_ACCESS_KEY_ID"), value("AWS_SECRET_ACCESS_KEY")) {
        (Some(key_id), Some(secret_key)) => {
            Ok(Some(AwsCredential { key_id, secret_key, token: value("AWS_SESSION_TOKEN") }))
        }
        (None, None) => Ok(None),
        _ => Err(denied(format!("{place} has only one of AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"))),
    }
}

/// Returns the keys in the shared credentials file, or `None` if the file or its default profile is missing.
async fn keys_in_file(environment: &Environment) -> Result<Option<AwsCredential>, Error> {
    let named_file = environment.get("AWS_SHARED_CREDENTIALS_FILE");
    let path = match (named_file, environment.get("HOME")) {
        (Some(file), _) => PathBuf::from(file),
        (None, Some(home)) => PathBuf::from(home).join(".aws/credentials"),
        (None, None) => return Ok(None),
    };
    let text = match operator_files::read_text(&path, FILE_BYTES_MAX).await {
        Ok(text) => text,
        // A service with a role often may not read its home directory.
        Err(error) if error.kind() == io::ErrorKind::NotFound || named_file.is_none() => String::new(),
        Err(error) => return Err(denied(format!("cannot read {}: {error}", path.display()))),
    };
    let named_profile = environment.get("AWS_PROFILE");
    let profile = named_profile.unwrap_or("default");
    let place = format!("the profile `{profile}` in {}", path.display());
    match keys_among(&place, |name| value_in_profile(&text, profile, name))? {
        None if named_profile.is_some() => Err(denied(format!("{place} is missing or has no keys"))),
        keys => Ok(keys),
    }
}

/// Returns the value of `name` in the section `[profile]` of an INI file.
fn value_in_profile<'a>(text: &'a str, profile: &str, name: &str) -> Option<&'a str> {
    let mut is_in_profile = false;
    let mut found = None;
    for line in text.lines().map(str::trim) {
        if let Some((section, _)) = line.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
            is_in_profile = section.trim() == profile;
        } else if let Some((key, value)) = line.split_once('=')
            && is_in_profile
            && key.trim().eq_ignore_ascii_case(name)
        {
            found = Some(value.trim());
        }
    }
    found.filter(|value| !value.is_empty())
}

/// Passes the variables for roles to `builder`. Checks them first, because `object_store` panics at a URL or a header
/// that is not valid.
async fn configure_role(
    mut builder: AmazonS3Builder,
    environment: &Environment,
) -> Result<AmazonS3Builder, Error> {
    for (name, key) in ROLE_VARIABLES {
        let Some(value) = environment.get(name) else { continue };
        let is_valid = match key {
            AmazonS3ConfigKey::StsEndpoint
            | AmazonS3ConfigKey::ContainerCredentialsFullUri
            | AmazonS3ConfigKey::MetadataEndpoint => {
                parse_endpoint(value).is_some() && value.parse::<http::Uri>().is_ok()
            }
            AmazonS3ConfigKey::ContainerCredentialsRelativeUri => {
                value.starts_with('/') && value.parse::<http::Uri>().is_ok()
            }
            AmazonS3ConfigKey::ContainerAuthorizationTokenFile => {
                operator_files::read(value.as_ref(), FILE_BYTES_MAX)
                    .await
                    .is_ok_and(|token| is_printable(&token))
            }
            _ => true,
        };
        if !is_valid {
            return Err(missing(&format!("{name} is not usable")));
        }
        builder = builder.with_config(key, value.trim_end_matches('/'));
    }

    // `object_store` falls back to the machine's metadata service if another source of credentials is configured only
    // in part. The node would then act with the role of its machine, which the operator has not chosen.
    let has = |key| builder.get_config_value(&key).is_some();
    if has(AmazonS3ConfigKey::WebIdentityTokenFile) && has(AmazonS3ConfigKey::RoleArn)
        || has(AmazonS3ConfigKey::ContainerCredentialsRelativeUri)
    {
        return Ok(builder);
    }
    if has(AmazonS3ConfigKey::ContainerCredentialsFullUri) {
        // `object_store` requires a token file, although the agent may need no token or get it from a variable. An
        // empty file results in an empty header, which `Client` removes or replaces.
        let file = environment.get("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE").unwrap_or("/dev/null");
        return Ok(builder.with_config(AmazonS3ConfigKey::ContainerAuthorizationTokenFile, file));
    }
    if has(AmazonS3ConfigKey::WebIdentityTokenFile) {
        return Err(missing("AWS_WEB_IDENTITY_TOKEN_FILE needs AWS_ROLE_ARN"));
    }

    match environment.get("AWS_EC2_METADATA_DISABLED") {
        Some(value) if value.eq_ignore_ascii_case("true") => Err(missing("AWS_EC2_METADATA_DISABLED is set")),
        _ => Ok(builder),
    }
}
