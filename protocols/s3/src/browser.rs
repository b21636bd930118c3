//! Shows buckets and objects to the console. Uploads and downloads are the operations of S3.

use std::sync::Arc;

use api::{KeyInterval, ListQuery, ListedItem, ObjectAction, ObjectName, ResourceName};
use core_types::{Error, ErrorKind};
use http::header::{CONTENT_LENGTH, CONTENT_TYPE};
use protocol_common::{
    DataBrowser, DataCell, DataFuture, DataPage, DataRequest, HttpRequest, HttpResponse, NameList,
    ObjectServer,
};

use crate::{
    call::Call,
    error::{Failure, Outcome, invalid_bucket_name},
    ops,
    request::{Request, checked_key},
    routing::Operation,
};

const OBJECT_COLUMNS: [(&str, &str); 3] = [("key", "text"), ("size", "size"), ("modified", "time")];

/// Serves the paths `[]`, `[BUCKET]` and `[BUCKET, PREFIX]`. A transfer has the path `[BUCKET, KEY]`.
pub(crate) struct S3Browser(pub(crate) Arc<ObjectServer>);

impl DataBrowser for S3Browser {
    fn list(self: Arc<Self>, request: DataRequest) -> DataFuture<DataPage> {
        Box::pin(async move {
            let mut call = self.call(&request, None).map_err(store_error)?;
            match request.path.len() {
                0 => buckets(&mut call, &request).await.map_err(store_error),
                1 | 2 => objects(&mut call, &request).await.map_err(store_error),
                _ => Err(DataRequest::unknown_path()),
            }
        })
    }

    fn transfer(
        self: Arc<Self>,
        request: DataRequest,
        upload: Option<HttpRequest>,
    ) -> DataFuture<HttpResponse> {
        Box::pin(async move {
            if !matches!(&request.path[..], [_, key] if !key.is_empty()) {
                return Err(Error::invalid("the path must name a bucket and a key"));
            }
            let operation = if upload.is_some() { Operation::PutObject } else { Operation::GetObject };
            let mut call = self.call(&request, upload).map_err(store_error)?;
            let response = ops::execute(&mut call, operation).await;
            call.discard_body().await;
            Ok(response.map_err(store_error)?.0)
        })
    }
}

impl S3Browser {
    fn call(&self, request: &DataRequest, upload: Option<HttpRequest>) -> Outcome<Call> {
        if request.path.first().is_some_and(|bucket| bucket.is_empty() || bucket.contains('/')) {
            return Err(invalid_bucket_name());
        }
        let [bucket, key] = [0, 1].map(|place| request.path.get(place).cloned().unwrap_or_default());
        let mut decoded = Request::decode(http::Request::new(()), &[], false)?;
        decoded.name = ObjectName { bucket, key: checked_key(&key)? };
        let headers = upload.iter().flat_map(HttpRequest::headers);
        for (name, value) in headers.filter(|(name, _)| [CONTENT_LENGTH, CONTENT_TYPE].contains(name)) {
            decoded.sent_headers.insert(name, value.clone());
        }
        let mut call =
            Call::new(self.0.clone(), request.client.clone(), decoded, upload.map(HttpRequest::into_body))?;
        call.objects = self.0.objects(&request.client, &request.principal)?;
        call.principal = request.principal.clone();
        Ok(call)
    }
}

async fn buckets(call: &mut Call, request: &DataRequest) -> Outcome<DataPage> {
    let mut list = NameList::new(request, &[("bucket", "text"), ("created", "time")])?;
    for bucket in call.objects.buckets().await? {
        if !list.has_ended() && list.admit(&bucket.name) {
            list.page.push(vec![DataCell::text(&bucket.name), time(bucket.created_us)], &[&bucket.name]);
        }
    }
    Ok(list.page)
}

async fn objects(call: &mut Call, request: &DataRequest) -> Outcome<DataPage> {
    let name = call.request.name.clone();
    if !call.objects.allows(ObjectAction::ListBucket, &name).await? {
        let granted = granted_keys(call, request)?;
        if !granted.rows.is_empty() {
            return Ok(granted);
        }
    }
    let query = ListQuery {
        bucket: name.bucket.clone(),
        prefix: name.key,
        delimiter: "/".to_owned(),
        after: request.cursor.clone().unwrap_or_default(),
        from: String::new(),
        limit: request.limit,
    };
    let (listing, mut page) = (call.objects.list(query).await?, DataPage::new(request.limit, OBJECT_COLUMNS));
    for item in &listing.items {
        match item {
            _ if page.is_full() => return Ok(page),
            ListedItem::Prefix(prefix) => page.push(vec![DataCell::text(prefix)], &[&name.bucket, prefix]),
            ListedItem::Key(key, object) => {
                let (size, modified) = (DataCell::of(object.version.size), time(object.version.modified_us));
                page.push(vec![DataCell::text(key), size, modified], &[]);
            }
        }
        page.next = Some(item.name().to_owned());
    }
    page.next.take_if(|_| !listing.is_truncated);
    Ok(page)
}

/// Lists the prefixes and keys that the user's grants name below the path. Reads no object.
fn granted_keys(call: &Call, request: &DataRequest) -> Outcome<DataPage> {
    let (name, mut list) = (&call.request.name, NameList::new(request, &OBJECT_COLUMNS)?);
    for resource in request.readable_resources(&call.server.store) {
        if let ResourceName::Data(protocol, keys) = resource
            && protocol == api::OBJECTS
            && let Some((bucket, key)) = String::from_utf8_lossy(&keys.start).split_once('/')
            && bucket == name.bucket
            && key.starts_with(&name.key)
            && list.admit(key)
        {
            let open: &[&str] = if keys == KeyInterval::prefix(&keys.start) { &[bucket, key] } else { &[] };
            list.page.push(vec![DataCell::text(key)], open);
        }
    }
    Ok(list.page)
}

fn time(time_us: u64) -> DataCell {
    DataCell::time((time_us / 1_000) as i64)
}

fn store_error(failure: Failure) -> Error {
    let kind = match failure.code.status().as_u16() {
        403 => ErrorKind::PermissionDenied,
        404 => ErrorKind::NotFound,
        500.. => ErrorKind::Busy,
        _ => ErrorKind::Invalid,
    };
    Error::new(kind, failure.message)
}
