//! Shows the keys to the console, as a tree in which a slash ends the name of a folder.

use std::sync::Arc;

use api::{KeyInterval, Permission, ResourceName};
use core_types::{Error, ErrorKind};
use protocol_common::{
    DataBrowser, DataCell, DataFuture, DataPage, DataRequest, NameList,
    http_text::{escape_bytes, unescape_bytes},
};

use crate::{
    errors::{self, EtcdError},
    messages::{KeyValue, RangeRequest},
    service::{Caller, EtcdService},
};

const COLUMNS: [(&str, &str); 5] =
    [("key", "text"), ("value", "text"), ("version", "number"), ("revision", "number"), ("lease", "text")];

/// Serves the paths `[]` and `[PREFIX]`.
impl DataBrowser for EtcdService {
    fn list(self: Arc<Self>, request: DataRequest) -> DataFuture<DataPage> {
        Box::pin(async move {
            let prefix = match &request.path[..] {
                [] => Vec::new(),
                [prefix] => unescape_bytes(prefix),
                _ => return Err(DataRequest::unknown_path()),
            };
            let mut list = NameList::new(&request, &COLUMNS)?;
            add_keys(&self, &request, &prefix, &mut list).await.map_err(store_error)?;
            Ok(list.page)
        })
    }
}

async fn add_keys(
    service: &EtcdService,
    request: &DataRequest,
    prefix: &[u8],
    list: &mut NameList,
) -> Result<(), EtcdError> {
    let (principal, client) = (request.principal.clone(), request.client.clone());
    let caller = Caller { principal, client, login_error: None, needs_leader: false };
    service.barrier(&caller).await?;
    if service.keys.is_restoring() {
        return Err(errors::RESTORING);
    }
    let mut from = list.start().to_vec();
    for keys in intervals(service, request, prefix) {
        service.check(&caller, Permission::Read, keys.clone())?;
        from = from.max(keys.start);
        while !list.has_ended()
            && let Some(found) =
                first_key(service, KeyInterval { start: from.clone(), end: keys.end.clone() }).await?
        {
            let Some(next) = add_row(list, prefix, &found).end else { return Ok(()) };
            from = next;
        }
    }
    Ok(())
}

/// Returns the intervals with this prefix that the user may read, in order. If there are none below the root, returns
/// the whole prefix, so that its check fails.
fn intervals(service: &EtcdService, request: &DataRequest, prefix: &[u8]) -> Vec<KeyInterval> {
    let whole = KeyInterval::prefix(prefix);
    if service.store.authorizer.has(&request.principal, Permission::Read, &ResourceName::Keys(whole.clone()))
    {
        return vec![whole];
    }
    let within = |resource| {
        let ResourceName::Keys(KeyInterval { start, end }) = resource else { return None };
        let end = end.into_iter().chain(whole.end.clone()).min();
        Some(KeyInterval { start: start.max(whole.start.clone()), end }).filter(|keys| !keys.is_empty())
    };
    let granted = Vec::from_iter(request.readable_resources(&service.store).into_iter().filter_map(within));
    if granted.is_empty() && !prefix.is_empty() { vec![whole] } else { granted }
}

/// Reads only one key, because the next row may begin after a folder with millions of them.
async fn first_key(service: &EtcdService, keys: KeyInterval) -> Result<Option<KeyValue>, EtcdError> {
    runtime::task::yield_now().await;
    if keys.is_empty() {
        return Ok(None);
    }
    let (key, range_end) = (keys.start.into(), keys.end.unwrap_or(vec![0]).into());
    let request = RangeRequest { key, range_end, limit: 1, ..RangeRequest::default() };
    Ok(service.keys.range_chunk(&request).await?.1.kvs.pop())
}

/// Adds the row of a key, or of its folder. Returns the keys for which this row stands.
fn add_row(list: &mut NameList, prefix: &[u8], found: &KeyValue) -> KeyInterval {
    list.page.count_read(found.key.len() + found.value.len());
    if let Some(slash) = found.key[prefix.len()..].iter().position(|byte| *byte == b'/') {
        let folder = &found.key[..=prefix.len() + slash];
        if list.admit(folder) {
            list.page.push(vec![DataCell::bytes(folder)], &[&escape_bytes(folder)]);
        }
        return KeyInterval::prefix(folder);
    }
    if list.admit(&found.key) {
        let mut cells = vec![DataCell::bytes(&found.key), DataCell::bytes(&found.value)];
        cells.extend([found.version, found.mod_revision].map(DataCell::of));
        cells.extend((found.lease != 0).then(|| DataCell::Text(format!("{:x}", found.lease))));
        list.page.push(cells, &[]);
    }
    KeyInterval::single(&found.key)
}

fn store_error(error: EtcdError) -> Error {
    let is_refused = error.code == errors::PERMISSION_DENIED.code;
    Error::new(if is_refused { ErrorKind::PermissionDenied } else { ErrorKind::Busy }, error.message)
}
