//! Shows the znodes to the console. For access control lists, a user has the ids of a client that has logged in with SASL.

use std::sync::Arc;

use api::{Permission, ResourceName, future_of};
use core_types::{Error, ErrorKind};
use protocol_common::{DataBrowser, DataCell, DataFuture, DataPage, DataRequest, NameList};
use replicated_state::read_blocking;

use crate::{access::ZnodeAccess, auth::ConnectionIds, client_connection::Service, path, znode_tree::Znode};

const COLUMNS: [(&str, &str); 6] = [
    ("znode", "text"),
    ("data", "text"),
    ("children", "number"),
    ("version", "number"),
    ("modified", "time"),
    ("ephemeral", "text"),
];

/// Serves the paths `[]` and `[ZNODE]`.
impl DataBrowser for Service {
    fn list(self: Arc<Self>, request: DataRequest) -> DataFuture<DataPage> {
        Box::pin(async move {
            future_of(|completion| self.barrier(&request.principal, completion)).await?;
            let store = self.server.lock().replica.tree.store().clone();
            read_blocking(&store, move |_| read_page(&self, &request)).await?
        })
    }
}

fn read_page(service: &Service, request: &DataRequest) -> Result<DataPage, Error> {
    let path = match &request.path[..] {
        [] => "/",
        [path] if path::validate(path).is_ok() => path,
        _ => return Err(DataRequest::unknown_path()),
    };
    let root = ResourceName::Znodes("/".to_owned());
    if path == "/" && !service.store.authorizer.has(&request.principal, Permission::Read, &root) {
        return granted_znodes(service, request);
    }
    children(service, request, path)
}

fn children(service: &Service, request: &DataRequest, path: &str) -> Result<DataPage, Error> {
    let (identity, mut list) = (identity(service, request), NameList::new(request, &COLUMNS)?);
    let refused = |_| Error::new(ErrorKind::PermissionDenied, format!("you may not read the znode {path}"));
    let access = ZnodeAccess { authorizer: &service.store.authorizer, principal: &request.principal };
    access.check_read(path).map_err(refused)?;
    let (mut parent, mut children) = {
        let tree = &service.server.lock().replica.tree;
        (tree.scan_znode(path)?, tree.scan_children(path, list.start())?)
    };
    let (_, parent) = parent.read_next()?.ok_or_else(DataRequest::unknown_path)?;
    parent.check_readable(identity.ids()).map_err(refused)?;
    while !list.has_ended()
        && let Some((path, znode)) = children.read_next()?
    {
        if list.admit(path.rsplit('/').next().unwrap_or_default()) {
            add_row(&mut list.page, &identity, &path, &znode);
        }
    }
    Ok(list.page)
}

/// Lists the znodes that the user's grants name.
fn granted_znodes(service: &Service, request: &DataRequest) -> Result<DataPage, Error> {
    let (identity, mut list) = (identity(service, request), NameList::new(request, &COLUMNS)?);
    for resource in request.readable_resources(&service.store) {
        if let ResourceName::Znodes(path) = resource
            && path::validate(&path).is_ok()
            && list.admit(&path)
        {
            let mut scan = service.server.lock().replica.tree.scan_znode(&path)?;
            if let Some((_, znode)) = scan.read_next()? {
                add_row(&mut list.page, &identity, &path, &znode);
            }
        }
    }
    Ok(list.page)
}

fn identity(service: &Service, request: &DataRequest) -> ConnectionIds {
    let of_address = ConnectionIds::of(request.client.peer.ip(), None);
    let of_user = request.principal.user_name().and_then(|name| of_address.with_sasl_user(name));
    of_user.unwrap_or(of_address).logged_in(request.principal.clone(), &service.store.catalog.schema().access)
}

/// Adds the row of a znode. It has only the path if the znode's access control list hides the rest.
fn add_row(page: &mut DataPage, identity: &ConnectionIds, path: &str, znode: &Znode) {
    page.count_read(znode.data_len());
    if znode.check_readable(identity.ids()).is_err() {
        return page.push(vec![DataCell::text(path)], &[]);
    }
    let stat = znode.stat();
    let cells = vec![
        DataCell::text(path),
        znode.data.as_deref().map_or(DataCell::Null, DataCell::bytes),
        DataCell::of(stat.num_children),
        DataCell::of(stat.version),
        DataCell::time(stat.mtime),
        DataCell::text(if stat.ephemeral_owner == 0 { "no" } else { "yes" }),
    ];
    page.push(cells, (stat.num_children > 0).then_some(path).as_slice());
}
