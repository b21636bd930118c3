//! Defines how a protocol shows its data to the console. All data is a tree, and each place in it is a table.

mod name_list;
mod page;

use std::sync::Arc;

use api::{Permission, Principal, ResourceName, Store};
use core_types::{Error, MemoryPool};

pub use self::{
    name_list::NameList,
    page::{DataCell, DataPage, DataRow},
};
use crate::{
    BoxFuture,
    http_server::{HttpClient, HttpRequest, HttpResponse},
};

/// The pending result of a [`DataRequest`].
pub type DataFuture<T> = BoxFuture<Result<T, Error>>;

/// Reads the data of a protocol for a user, with the same checks as for the protocol's own clients.
///
/// The server runs the futures on the protocol's threads. It drops them at a time limit, or when the client leaves.
pub trait DataBrowser: Send + Sync {
    /// Returns a page of the table at the request's path. Changes no data.
    fn list(self: Arc<Self>, request: DataRequest) -> DataFuture<DataPage>;

    /// Executes statements in the database or keyspace that the path names.
    fn execute(self: Arc<Self>, _request: DataRequest, _text: String) -> DataFuture<DataPage> {
        Box::pin(async { Err(Error::unsupported("this protocol has no statements")) })
    }

    /// Stores the body of `upload` at the path. Without one, returns the stored bytes. No time limit applies.
    fn transfer(
        self: Arc<Self>,
        _request: DataRequest,
        _upload: Option<HttpRequest>,
    ) -> DataFuture<HttpResponse> {
        Box::pin(async { Err(Error::unsupported("this protocol has no uploads and downloads")) })
    }
}

/// Names a user, and the data that this user asks for.
pub struct DataRequest {
    /// The user, whose permissions apply.
    pub principal: Principal,
    /// The user's connection.
    pub client: Arc<HttpClient>,
    /// The user's share of the memory for large results.
    pub memory: MemoryPool,
    /// A place in the tree, such as a keyspace and a table. The path of the root is empty.
    pub path: Vec<String>,
    /// The [`DataPage::next`] of the previous page. The client may have changed it.
    pub cursor: Option<String>,
    /// Maximum number of rows, at least 1.
    pub limit: usize,
}

impl DataRequest {
    /// Returns the error for a path that the protocol does not have.
    pub fn unknown_path() -> Error {
        Error::not_found("there is no data with this path")
    }

    /// Returns the cursor as `parse` reads it.
    ///
    /// # Errors
    /// `Invalid` if `parse` returns `None`.
    pub fn parse_cursor<T>(&self, parse: impl FnOnce(&str) -> Option<T>) -> Result<Option<T>, Error> {
        let parsed = self.cursor.as_deref().map(parse);
        parsed.map(|parsed| parsed.ok_or(Error::invalid("the cursor is not valid"))).transpose()
    }

    /// Returns the resources that the user's grants allow to read, in order. They lead to data below an unreadable root.
    pub fn readable_resources(&self, store: &Store) -> Vec<ResourceName> {
        let schema = store.catalog.schema();
        let roles = self.principal.user_name().map(|name| schema.access.with_memberships(name));
        let grants = roles.iter().flatten().flat_map(|role| &role.grants);
        let readable = grants.filter(|(_, permissions)| permissions.contains(Permission::Read));
        let mut resources = Vec::from_iter(readable.map(|(resource, _)| resource.clone()));
        resources.sort();
        resources.dedup();
        resources
    }
}
