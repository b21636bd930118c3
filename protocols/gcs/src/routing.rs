//! Finds the operation of a request, and the names in its path.

use api::ObjectName;

use crate::{
    failure::{Outcome, not_found, not_implemented},
    refusals,
    request::Request,
};

macro_rules! operations {
    ($($variant:ident $name:literal,)*) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum Operation { $($variant),* }

        /// Name of each [`Operation`], in metrics.
        pub(crate) const NAMES: &[&str] = &[$($name),*];
    };
}

operations! {
    ListBuckets "buckets.list",
    InsertBucket "buckets.insert",
    GetBucket "buckets.get",
    ChangeBucket "buckets.patch",
    DeleteBucket "buckets.delete",
    StorageLayout "buckets.getStorageLayout",
    ListManagedFolders "managedFolders.list",
    ListObjects "objects.list",
    GetObject "objects.get",
    Download "objects.download",
    ChangeObject "objects.patch",
    DeleteObject "objects.delete",
    Copy "objects.copy",
    Rewrite "objects.rewrite",
    Compose "objects.compose",
    Move "objects.move",
    Upload "objects.insert",
    ContinueUpload "objects.resume",
    BeginXmlUpload "objects.beginXmlUpload",
    Batch "batch",
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Route {
    pub(crate) operation: Operation,
    /// The bucket or object in the path. Its parts are empty if the path has none.
    pub(crate) name: ObjectName,
    /// The destination of a copy or a move.
    pub(crate) target: ObjectName,
}

pub(crate) fn route(request: &Request) -> Outcome<Route> {
    use Operation::*;
    let segments: Vec<&str> = request.segments.iter().map(String::as_str).collect();
    let name = |bucket: &str, key: &str| ObjectName { bucket: bucket.to_owned(), key: key.to_owned() };
    let to = |operation, name, target| Ok(Route { operation, name, target });
    let at = |operation, bucket, key| to(operation, name(bucket, key), ObjectName::default());
    let method = request.method.as_str();
    let rest = match &segments[..] {
        ["batch", "storage", "v1"] | ["batch"] if method == "POST" => return at(Batch, "", ""),
        ["upload", "storage", "v1", "b", bucket, "o"]
        | ["resumable", "upload", "storage", "v1", "b", bucket, "o"] => {
            return match (method, request.parameter("upload_id")) {
                ("PUT" | "POST" | "DELETE", Some(_)) => at(ContinueUpload, bucket, ""),
                ("POST", None) => at(Upload, bucket, ""),
                _ => Err(not_found("Not Found")),
            };
        }
        // Google's client for Node.js leaves out the prefix if it is given an emulator.
        ["storage", "v1", rest @ ..] | ["download", "storage", "v1", rest @ ..] | rest @ ["b", ..] => rest,
        [service, ..] if service.starts_with("google.storage.") => {
            return Err(not_implemented("Google's gRPC API"));
        }
        _ => return Err(not_found("Not Found")),
    };
    match (method, rest.strip_suffix(&[""]).unwrap_or(rest)) {
        ("GET", ["b"]) => at(ListBuckets, "", ""),
        ("POST", ["b"]) => at(InsertBucket, "", ""),
        ("GET", ["b", bucket]) => at(GetBucket, bucket, ""),
        ("PATCH" | "PUT", ["b", bucket]) => at(ChangeBucket, bucket, ""),
        ("DELETE", ["b", bucket]) if !rest.ends_with(&[""]) => at(DeleteBucket, bucket, ""),
        ("GET", ["b", bucket, "storageLayout"]) => at(StorageLayout, bucket, ""),
        ("GET", ["b", bucket, "managedFolders"]) => at(ListManagedFolders, bucket, ""),
        ("GET", ["b", bucket, "o"]) => at(ListObjects, bucket, ""),
        ("GET" | "HEAD", ["b", bucket, "o", key]) if request.parameter("alt") == Some("media") => {
            at(Download, bucket, key)
        }
        ("GET", ["b", bucket, "o", key]) => at(GetObject, bucket, key),
        ("PATCH" | "PUT", ["b", bucket, "o", key]) if !rest.ends_with(&[""]) => at(ChangeObject, bucket, key),
        ("DELETE", ["b", bucket, "o", key]) if !rest.ends_with(&[""]) => at(DeleteObject, bucket, key),
        ("POST", ["b", bucket, "o", key, "compose"]) => at(Compose, bucket, key),
        ("POST", ["b", bucket, "o", key, "moveTo", "o", new]) => {
            to(Move, name(bucket, key), name(bucket, new))
        }
        ("POST", ["b", bucket, "o", key, "copyTo", "b", other, "o", new]) => {
            to(Copy, name(bucket, key), name(other, new))
        }
        ("POST", ["b", bucket, "o", key, "rewriteTo", "b", other, "o", new]) => {
            to(Rewrite, name(bucket, key), name(other, new))
        }
        (_, ["b", _, "o", _, part, ..] | ["b" | "projects", _, part, ..]) => {
            Err(refusals::of_name(part).unwrap_or(not_found("Not Found")))
        }
        _ => Err(not_found("Not Found")),
    }
}
