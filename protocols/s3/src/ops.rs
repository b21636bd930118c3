//! Executes the operations.
//! The store checks access, but operations that read a body or a setting check first.

mod bucket_settings;
mod buckets;
mod copy;
mod delete;
mod get;
mod list;
mod locks;
mod multipart;
mod post;
mod put;
mod tags;

use futures_util::future::BoxFuture;

use crate::{call::Call, error::Outcome, response::Response, routing::Operation};

/// Returns a boxed future, so that a small request does not take the memory of the largest operation.
pub(crate) fn execute(call: &mut Call, operation: Operation) -> BoxFuture<'_, Outcome<Response>> {
    match operation {
        Operation::Preflight => Box::pin(async { Ok(Response::ok()) }),
        Operation::ListBuckets => Box::pin(buckets::list(call)),
        Operation::CreateBucket => Box::pin(buckets::create(call)),
        Operation::HeadBucket => Box::pin(buckets::head(call)),
        Operation::DeleteBucket => Box::pin(buckets::delete(call)),
        Operation::GetBucketSetting => Box::pin(bucket_settings::get(call)),
        Operation::PutBucketSetting => Box::pin(bucket_settings::put(call)),
        Operation::DeleteBucketSetting => Box::pin(bucket_settings::delete(call)),
        Operation::ListObjects => Box::pin(list::objects(call)),
        Operation::ListObjectVersions => Box::pin(list::versions(call)),
        Operation::ListMultipartUploads => Box::pin(list::uploads(call)),
        Operation::DeleteObjects => Box::pin(delete::many(call)),
        Operation::PostObject => Box::pin(post::object(call)),
        Operation::GetObject | Operation::HeadObject => Box::pin(get::object(call)),
        Operation::PutObject => Box::pin(put::object(call)),
        Operation::CopyObject => Box::pin(copy::object(call)),
        Operation::DeleteObject => Box::pin(delete::one(call)),
        Operation::GetObjectAttributes => Box::pin(get::attributes(call)),
        Operation::GetObjectAcl | Operation::PutObjectAcl => Box::pin(bucket_settings::object_acl(call)),
        Operation::GetObjectTagging => Box::pin(tags::get(call)),
        Operation::PutObjectTagging | Operation::DeleteObjectTagging => Box::pin(tags::replace(call)),
        Operation::GetObjectRetention | Operation::GetObjectLegalHold => Box::pin(locks::get(call)),
        Operation::PutObjectRetention | Operation::PutObjectLegalHold => Box::pin(locks::put(call)),
        Operation::CreateMultipartUpload => Box::pin(multipart::create(call)),
        Operation::UploadPart => Box::pin(put::part(call)),
        Operation::UploadPartCopy => Box::pin(copy::part(call)),
        Operation::ListParts => Box::pin(multipart::list_parts(call)),
        Operation::CompleteMultipartUpload => Box::pin(multipart::complete(call)),
        Operation::AbortMultipartUpload => Box::pin(multipart::abort(call)),
    }
}
