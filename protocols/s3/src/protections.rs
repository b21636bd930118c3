//! Refuses the headers that ask for something that the server does not do. A protection is never ignored.

use crate::{
    acl, description,
    error::{Code, Outcome, not_implemented},
    object_lock,
    request::Request,
};

/// Beginnings of headers whose features are missing, each with the name of the feature.
const MISSING: [(&str, &str); 9] = [
    ("x-amz-copy-source-server-side-encryption-", "encryption with keys of the client"),
    ("x-amz-expected-bucket-owner", "accounts, so buckets have no owner to expect"),
    ("x-amz-if-match-", "conditions on the size or the time of an object"),
    ("x-amz-mfa", "multi-factor authentication"),
    ("x-amz-server-side-encryption-aws-", "encryption with keys of a key service"),
    ("x-amz-server-side-encryption-context", "encryption with keys of a key service"),
    ("x-amz-server-side-encryption-customer-", "encryption with keys of the client"),
    ("x-amz-source-expected-bucket-owner", "accounts, so buckets have no owner to expect"),
    ("x-amz-write-offset-bytes", "appending to objects"),
];

/// Checks the headers. `is_encrypted` says whether all nodes encrypt their files.
pub(crate) fn check(request: &Request, is_encrypted: bool) -> Outcome<()> {
    for (name, value) in request.sent_headers.iter().chain(&request.other_headers) {
        let (name, value) = (name.as_str(), value.to_str().unwrap_or("?"));
        if let Some((_, feature)) = MISSING.iter().find(|(start, _)| name.starts_with(start)) {
            return Err(not_implemented(feature).detail("Header", name));
        }
        match name {
            "x-amz-acl" if value == acl::PUBLIC_READ && !request.name.key.is_empty() => {}
            "x-amz-acl" if !["private", "bucket-owner-full-control", ""].contains(&value) => {
                return Err(acl::unsupported());
            }
            _ if name.starts_with("x-amz-grant-") => return Err(acl::unsupported()),
            _ if name.starts_with("x-amz-object-lock-") && !object_lock::HEADERS.contains(&name) => {
                return Err(not_implemented("this kind of object lock").detail("Header", name));
            }
            "x-amz-server-side-encryption" => check_encryption(value, is_encrypted)?,
            description::STORAGE_CLASS
                if !["STANDARD", description::REDUCED_REDUNDANCY, ""].contains(&value) =>
            {
                return Err(Code::InvalidStorageClass
                    .with("Holdfast has only the storage classes STANDARD and REDUCED_REDUNDANCY."));
            }
            _ => {}
        }
    }
    Ok(())
}

pub(crate) fn check_encryption(algorithm: &str, is_encrypted: bool) -> Outcome<()> {
    match algorithm {
        "AES256" if is_encrypted => Ok(()),
        "AES256" => Err(Code::NotImplemented
            .with("Not every node encrypts its files: see the setting encryption.key_file.")),
        _ => Err(not_implemented("encryption with keys of a key service")),
    }
}
