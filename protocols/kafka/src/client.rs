//! The client of a connection: its login, and its permissions on topics and consumer groups.
//!
//! The resources are `data:kafka:topic/NAME`, `data:kafka:group/NAME` and `data:kafka:transaction/NAME`. Any permission
//! lets a client see one.

use std::{
    net::IpAddr,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
};

use api::{Action, KeyInterval, Permission, Permit, Principal, ResourceName, Topic};
use core_types::GroupId;
use protocol_common::{ClientOrigin, ConnectionContext, MemoryBudget, certificate_subject};

use crate::{
    NAME,
    errors::{ErrorCode, KafkaError},
    first_batches::FirstBatches,
    service::Service,
};

/// The client of one connection.
pub(crate) struct Client {
    pub(crate) service: Arc<Service>,
    pub(crate) address: IpAddr,
    /// Memory of all connections.
    pub(crate) budget: Arc<MemoryBudget>,
    pub(crate) first_batches: FirstBatches,
    principal: Mutex<Principal>,
    sasl_step: Mutex<SaslStep>,
    /// `true` if the connection ends after the present response.
    is_dismissed: AtomicBool,
}

/// The step of a SASL login that the server expects next.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum SaslStep {
    Handshake,
    Authenticate,
    /// The credentials without a request around them, after version 0 of the handshake.
    BareCredentials,
    Done,
}

/// A topic, a consumer group or a transactional id, by its name.
#[derive(Clone, Copy)]
pub(crate) enum Target<'a> {
    Topic(&'a str),
    Group(&'a str),
    Transaction(&'a str),
}

impl Target<'_> {
    fn resource(self) -> ResourceName {
        let key = match self {
            Target::Topic(name) => format!("topic/{name}"),
            Target::Group(name) => format!("group/{name}"),
            Target::Transaction(name) => format!("transaction/{name}"),
        };
        ResourceName::Data(NAME.to_owned(), KeyInterval::single(key.as_bytes()))
    }
}

/// Returns the resource that contains all topics and groups.
pub(crate) fn all_data() -> ResourceName {
    ResourceName::Data(NAME.to_owned(), KeyInterval::all())
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Client {
    /// Creates a client. It has logged in if its certificate belongs to a role.
    pub(crate) fn new(service: Arc<Service>, context: &ConnectionContext) -> Client {
        let (address, authenticator) = (context.peer.ip(), &service.authenticator);
        let certificate = context.certificate.as_deref().filter(|_| authenticator.is_required());
        let origin = ClientOrigin { protocol: NAME, address };
        let login = certificate
            .and_then(certificate_subject)
            .and_then(|subject| authenticator.log_in_with_certificate(origin, &subject));
        Client {
            principal: Mutex::new(login.unwrap_or(Principal::Anonymous)),
            service,
            address,
            budget: context.budget.clone(),
            first_batches: FirstBatches::default(),
            sasl_step: Mutex::new(SaslStep::Handshake),
            is_dismissed: AtomicBool::new(false),
        }
    }

    /// Returns whether the client has a valid login, or needs none.
    pub(crate) fn is_admitted(&self) -> bool {
        let (authorizer, principal) = (&self.service.store.authorizer, lock(&self.principal));
        !authorizer.requires_login()
            || (*principal != Principal::Anonymous && authorizer.is_valid(&principal))
    }

    pub(crate) fn sasl_step(&self) -> MutexGuard<'_, SaslStep> {
        lock(&self.sasl_step)
    }

    /// Checks credentials of the mechanism PLAIN: a user to act as, the user and the password, separated by zero bytes.
    /// If clients need no login, all credentials are accepted.
    pub(crate) async fn log_in(&self, credentials: &[u8]) -> bool {
        *self.sasl_step() = SaslStep::Done;
        let parts: Vec<&[u8]> = credentials.splitn(3, |byte| *byte == 0).collect();
        let [acts_as, user, password] = parts[..] else { return false };
        let authenticator = &self.service.authenticator;
        if !authenticator.is_required() {
            return true;
        }
        if !acts_as.is_empty() && acts_as != user {
            return false;
        }
        let origin = ClientOrigin { protocol: NAME, address: self.address };
        let login = authenticator.log_in(origin, &String::from_utf8_lossy(user), password).await;
        login.map(|principal| *lock(&self.principal) = principal).is_ok()
    }

    /// Ends the connection after the present response.
    pub(crate) fn dismiss(&self) {
        self.is_dismissed.store(true, Ordering::Relaxed);
    }

    pub(crate) fn is_dismissed(&self) -> bool {
        self.is_dismissed.load(Ordering::Relaxed)
    }

    /// Fails unless the client has a permission.
    pub(crate) fn check(&self, permission: Permission, target: Target<'_>) -> Result<(), KafkaError> {
        let authorizer = &self.service.store.authorizer;
        if !authorizer.requires_login() {
            return Ok(());
        }
        let code = match target {
            Target::Topic(_) => ErrorCode::TopicAuthorizationFailed,
            Target::Group(_) => ErrorCode::GroupAuthorizationFailed,
            Target::Transaction(_) => ErrorCode::TransactionalIdAuthorizationFailed,
        };
        let checked = authorizer.check(&lock(&self.principal), permission, &target.resource());
        checked.map_err(|error| KafkaError::new(code, error.message))
    }

    pub(crate) fn check_cluster(&self, permission: Permission) -> Result<(), KafkaError> {
        let checked =
            self.service.store.authorizer.check(&lock(&self.principal), permission, &ResourceName::Cluster);
        checked.map_err(|error| KafkaError::new(ErrorCode::ClusterAuthorizationFailed, error.message))
    }

    /// Returns whether the client has a permission for which `is_wanted` is true. The audit log records nothing.
    pub(crate) fn has(&self, target: Target<'_>, is_wanted: impl Fn(Permission) -> bool) -> bool {
        let store = &self.service.store;
        match &*lock(&self.principal) {
            Principal::User(login) => store
                .catalog
                .schema()
                .access
                .permissions(&login.name, &target.resource())
                .iter()
                .any(is_wanted),
            _ => !store.authorizer.requires_login(),
        }
    }

    pub(crate) fn may_see(&self, target: Target<'_>) -> bool {
        self.has(target, |_| true)
    }

    pub(crate) fn check_visible(&self, target: Target<'_>) -> Result<(), KafkaError> {
        if self.may_see(target) { Ok(()) } else { self.check(Permission::Read, target) }
    }

    /// Returns the topic that a request names, if the client has the permission. Without one, it must only be allowed
    /// to see the topic. The name counts if the id is 0.
    pub(crate) fn topic(
        &self,
        name: &str,
        id: u128,
        permission: Option<Permission>,
    ) -> Result<Arc<Topic>, KafkaError> {
        let topics = self.service.store.logs.topics();
        let name = if id == 0 { name } else { &topics.with_id(id).ok_or(ErrorCode::UnknownTopicId)?.name };
        match permission {
            Some(permission) => self.check(permission, Target::Topic(name))?,
            None => self.check_visible(Target::Topic(name))?,
        }
        Ok(topics.named(name).ok_or(ErrorCode::UnknownTopicOrPartition)?.clone())
    }

    /// Returns the permit for a partition of a topic that [`Client::topic`] has returned, and the partition's group.
    pub(crate) fn partition(
        &self,
        topic: &Result<Arc<Topic>, KafkaError>,
        index: i32,
        action: Action,
    ) -> Result<(Permit, GroupId), KafkaError> {
        let partitions = &topic.as_ref().map_err(Clone::clone)?.partitions;
        let partition = usize::try_from(index).ok().and_then(|index| partitions.get(index));
        let group = partition.ok_or(ErrorCode::UnknownTopicOrPartition)?.group;
        let permit =
            self.service.store.authorizer.authorize_state(&lock(&self.principal), action, group, all_data);
        Ok((permit.map_err(KafkaError::of_partition)?, group))
    }
}
