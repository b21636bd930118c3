//! Finds the operation of a request, from its method, its path and its subresource: a parameter such as `?acl`.

use crate::{
    error::{Code, Outcome, method_not_allowed, not_implemented},
    request::Request,
};

/// The settings of a bucket that can be read.
const BUCKET_SETTINGS: [&str; 18] = [
    "accelerate",
    "acl",
    "cors",
    "encryption",
    "lifecycle",
    "location",
    "logging",
    "notification",
    "object-lock",
    "ownershipControls",
    "policy",
    "policyStatus",
    "publicAccessBlock",
    "replication",
    "requestPayment",
    "tagging",
    "versioning",
    "website",
];
/// Lists the settings of a bucket that only Google's XML API has.
pub(crate) const GOOGLE_SETTINGS: &str =
    "billing defaultObjectAcl encryptionConfig storageClass websiteConfig";

/// The other subresources, including some that are not supported.
const SUBRESOURCES: &str = "analytics attributes delete intelligent-tiering inventory legal-hold metrics restore retention \
    select torrent uploadId uploads versions";
/// Parameters that clients may send without a value, and that are no subresources.
const OPTIONAL_VALUES: &str = "bucket-region continuation-token delimiter encoding-type fetch-owner generation-marker key-marker marker \
    max-keys max-parts max-uploads part-number-marker partNumber prefix start-after upload-id-marker version-id-marker \
    versionId content-type content-md5";

macro_rules! operations {
    ($($name:ident)+) => {
        /// An operation, with Amazon's name unless it stands for several.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum Operation {
            $($name,)+
        }

        /// The name of each operation, in the order of [`Operation`].
        pub(crate) const NAMES: &[&str] = &[$(stringify!($name),)+];
    };
}

operations! {
    Preflight ListBuckets CreateBucket HeadBucket DeleteBucket GetBucketSetting PutBucketSetting DeleteBucketSetting
    ListObjects ListObjectVersions ListMultipartUploads DeleteObjects PostObject
    GetObject HeadObject PutObject CopyObject DeleteObject GetObjectAttributes GetObjectAcl PutObjectAcl
    GetObjectTagging PutObjectTagging DeleteObjectTagging
    GetObjectRetention PutObjectRetention GetObjectLegalHold PutObjectLegalHold
    CreateMultipartUpload UploadPart UploadPartCopy ListParts CompleteMultipartUpload AbortMultipartUpload
}

pub(crate) fn is_in(list: &str, name: &str) -> bool {
    list.split(' ').any(|it| it == name)
}

pub(crate) fn is_subresource(name: &str) -> bool {
    BUCKET_SETTINGS.contains(&name) || is_in(SUBRESOURCES, name)
}

/// Returns the subresource of a request, or an empty text.
///
/// An unknown parameter without a value counts as one. Otherwise, an operation that Amazon adds later would overwrite or
/// delete its object. Reads of objects are the exception, because pages add such parameters to bypass caches.
pub(crate) fn subresource(request: &Request) -> &str {
    let reads_object = !request.name.key.is_empty() && request.method.is_safe();
    let is_unknown = |name: &str| {
        !reads_object && !is_in(OPTIONAL_VALUES, name) && !name.to_ascii_lowercase().starts_with("x-")
    };
    let found = request
        .parameters
        .iter()
        .find(|(name, value)| is_subresource(name) || (value.is_empty() && is_unknown(name)));
    found.map_or("", |(name, _)| name)
}

pub(crate) fn route(request: &Request) -> Outcome<Operation> {
    use Operation::*;
    let (method, subresource) = (request.method.as_str(), subresource(request));
    let is_copy = request.header("x-amz-copy-source").is_some();
    let is_setting = BUCKET_SETTINGS.contains(&subresource);
    let operation = match (method, subresource) {
        ("OPTIONS", _) => Some(Preflight),
        ("GET", "") if request.name.bucket.is_empty() => Some(ListBuckets),
        _ if request.name.bucket.is_empty() => None,
        route if request.name.key.is_empty() => match route {
            ("PUT", "") => Some(CreateBucket),
            ("HEAD", "") => Some(HeadBucket),
            ("DELETE", "") => Some(DeleteBucket),
            ("GET", "") => Some(ListObjects),
            ("GET", "versions") => Some(ListObjectVersions),
            ("GET", "uploads") => Some(ListMultipartUploads),
            ("POST", "delete") => Some(DeleteObjects),
            ("POST", "") => Some(PostObject),
            ("GET", _) if request.is_for_google && is_in(GOOGLE_SETTINGS, subresource) => {
                Some(GetBucketSetting)
            }
            ("GET", _) if is_setting => Some(GetBucketSetting),
            ("PUT", _) if is_setting => Some(PutBucketSetting),
            ("DELETE", _) if is_setting => Some(DeleteBucketSetting),
            _ => None,
        },
        ("GET", "") => Some(GetObject),
        ("HEAD", "") => Some(HeadObject),
        ("PUT", "") if request.parameter("partNumber").is_some() => {
            return Err(Code::InvalidRequest.with("A part needs an uploadId."));
        }
        ("PUT", "") => Some(if is_copy { CopyObject } else { PutObject }),
        ("DELETE", "") => Some(DeleteObject),
        ("GET", "attributes") => Some(GetObjectAttributes),
        ("GET", "acl") => Some(GetObjectAcl),
        ("PUT", "acl") => Some(PutObjectAcl),
        ("GET", "tagging") => Some(GetObjectTagging),
        ("PUT", "tagging") => Some(PutObjectTagging),
        ("DELETE", "tagging") => Some(DeleteObjectTagging),
        ("GET", "retention") => Some(GetObjectRetention),
        ("PUT", "retention") => Some(PutObjectRetention),
        ("GET", "legal-hold") => Some(GetObjectLegalHold),
        ("PUT", "legal-hold") => Some(PutObjectLegalHold),
        ("POST", "uploads") => Some(CreateMultipartUpload),
        ("PUT", "uploadId") => Some(if is_copy { UploadPartCopy } else { UploadPart }),
        ("GET", "uploadId") => Some(ListParts),
        ("POST", "uploadId") => Some(CompleteMultipartUpload),
        ("DELETE", "uploadId") => Some(AbortMultipartUpload),
        _ => None,
    };
    operation.ok_or_else(|| match subresource {
        "" => method_not_allowed().detail("Method", method),
        _ => not_implemented(&format!("{method} with ?{subresource}")),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::request::example;

    #[test]
    fn an_unknown_subresource_changes_no_object() {
        let route = |method, uri| route(&example(method, uri, &[])).map_err(|failure| failure.code);
        for (method, uri) in [
            ("PUT", "/b/k?renameObject"),
            ("DELETE", "/b/k?annotation&name=x"),
            ("PUT", "/b/k?restore=1"),
            ("GET", "/b?abac"),
        ] {
            assert_eq!(route(method, uri), Err(Code::NotImplemented), "{uri}");
        }
        assert_eq!(route("PUT", "/b/k?x-id=PutObject"), Ok(Operation::PutObject));
        assert_eq!(route("GET", "/b/k?12345"), Ok(Operation::GetObject));
        assert_eq!(route("GET", "/b?list-type=2&prefix=&delimiter="), Ok(Operation::ListObjects));
    }
}
