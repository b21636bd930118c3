//! Passes a call to the module of its operation.

mod batch;
mod buckets;
mod copies;
mod download;
mod list;
mod objects;
mod resumable;
mod upload;

use protocol_common::{HttpResponse, ResponseHead};

#[cfg(any(test, feature = "fuzzing"))]
pub(crate) use self::{batch::decode_call, resumable::ContentRange};
use crate::{
    call::{Call, Reply},
    failure::{Outcome, invalid},
    routing::{Operation, Route},
};

pub(crate) async fn execute(call: &mut Call, route: Route) -> Outcome<HttpResponse> {
    let (bucket, client) = (&route.name.bucket, call.client.clone());
    let reply = match route.operation {
        Operation::Download => return download::download(call, &route.name).await,
        Operation::Batch => {
            return client.create_large_response(batch::execute(call, execute_in_batch)).await;
        }
        Operation::Upload if call.request.parameter("uploadType") == Some("resumable") => {
            let fields = call.json().await?;
            return resumable::begin(call, bucket, &fields).await;
        }
        Operation::BeginXmlUpload => {
            let fields = crate::xml::fields(&call.request, &route.name.key);
            return Ok(resumable::begin(call, bucket, &fields).await?.with_status(http::StatusCode::CREATED));
        }
        Operation::ContinueUpload => return resumable::resume(call).await,
        Operation::Upload => upload::upload(call, bucket).await,
        Operation::ListBuckets => client.create_response(buckets::list(call)).await,
        Operation::ListObjects => client.create_response(list::list(call, bucket)).await,
        _ => execute_small(call, route).await,
    };
    reply.map(Reply::into_response)
}

async fn execute_in_batch(mut call: Call, route: Route) -> Outcome<Reply> {
    execute_small(&mut call, route).await
}

/// Executes an operation whose request and response are small.
async fn execute_small(call: &mut Call, Route { operation, name, target }: Route) -> Outcome<Reply> {
    match operation {
        Operation::InsertBucket => buckets::insert(call).await,
        Operation::GetBucket => buckets::get(call, &name).await,
        Operation::ChangeBucket => buckets::change(call, &name).await,
        Operation::DeleteBucket => buckets::delete(call, &name).await,
        Operation::StorageLayout => buckets::storage_layout(call, &name).await,
        Operation::ListManagedFolders => buckets::managed_folders(call, &name).await,
        Operation::GetObject => objects::get(call, &name).await,
        Operation::ChangeObject => objects::change(call, &name).await,
        Operation::DeleteObject => objects::delete(call, &name).await,
        Operation::Copy => copies::copy(call, &name, &target).await.map(|object| Reply::ok(&object)),
        Operation::Rewrite => copies::rewrite(call, &name, &target).await,
        Operation::Compose => copies::compose(call, &name).await,
        Operation::Move => copies::rename(call, name, &target).await,
        _ => Err(invalid("A batch cannot contain uploads, downloads, lists or other batches.")),
    }
}
