//! Checks the grants and the locks for changes of the index. No protocol can change an object without these checks.
//!
//! | change | permissions |
//! |---|---|
//! | create, delete or configure a bucket | `Create`, `Drop` or `Alter` on the bucket |
//! | write or delete an object, or change its metadata | `Write` |
//! | move an object | also `Read` on its source |
//! | remove a version by its id | also `Drop` |
//! | set a retention or a legal hold | `Alter` |
//! | bypass a retention in the mode GOVERNANCE | also `Authorize` |
//! | set an expiry rule | also those for what it deletes |

use std::sync::Arc;

use api::{Authorizer, ObjectError, ObjectName, Permission, Principal};
use core_types::Error;

/// The party for which a transaction runs.
pub(crate) struct Caller {
    pub(crate) authorizer: Arc<Authorizer>,
    pub(crate) principal: Principal,
}

impl Caller {
    /// Returns the node itself. It needs no grants, but locks bind it too.
    pub(super) fn node() -> Caller {
        Caller { authorizer: Arc::new(Authorizer::allow_all()), principal: Principal::Node }
    }

    pub(super) fn allow(&self, permission: Permission, name: &ObjectName) -> Result<(), Error> {
        self.authorizer.check(&self.principal, permission, &name.resource())
    }

    pub(super) fn allow_bucket(&self, permission: Permission, bucket: &str) -> Result<(), Error> {
        let all = ObjectName { bucket: bucket.to_owned(), key: String::new() };
        self.authorizer.check(&self.principal, permission, &all.prefix_resource())
    }

    /// Fails unless a version's lock allows a change. `allows` learns whether the change bypasses the mode GOVERNANCE.
    ///
    /// Asking for the bypass without its permission is no error, because many clients ask with each deletion.
    pub(super) fn check_lock(
        &self,
        name: &ObjectName,
        asks_bypass: bool,
        allows: impl FnOnce(bool) -> bool,
    ) -> Result<(), ObjectError> {
        if allows(
            asks_bypass && self.authorizer.has(&self.principal, Permission::Authorize, &name.resource()),
        ) {
            return Ok(());
        }
        self.authorizer.report_refusal(&self.principal, Permission::Authorize, &name.resource());
        Err(ObjectError::Locked)
    }
}
