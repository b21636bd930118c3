//! The client of a connection: its login, and its permissions on topics and consumer groups.
//!
//! The resources are `data:kafka:topic/NAME`, `data:kafka:group/NAME` and `data:kafka:transaction/NAME`. Any permission
//! lets a client see one.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    net::IpAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use api::{Action, Permission, Permissions, Permit, Principal, ResourceName, Topic};
use core_types::GroupId;
use protocol_common::{ClientOrigin, ConnectionContext, MemoryBudget, certificate_subject};
use runtime::{
    request_memory,
    sync::{ConnectionMutex, ConnectionMutexGuard},
};

use crate::{
    NAME, acl,
    added_partitions::AddedPartitions,
    errors::{ErrorCode, KafkaError},
    fetch_session::Fetches,
    first_batches::FirstBatches,
    groups::PartitionKey,
    messages::TopicPartitions,
    offsets_topic,
    quotas::Direction,
    sasl::{SaslLogin, SaslStep},
    service::Service,
    shares::ShareSession,
    target::{Target, all_data},
    time_slice::TimeSlice,
};

/// The client of one connection.
pub(crate) struct Client {
    pub(crate) service: Arc<Service>,
    pub(crate) address: IpAddr,
    pub(crate) added_partitions: AddedPartitions,
    /// Memory of all connections.
    pub(crate) budget: Arc<MemoryBudget>,
    pub(crate) first_batches: FirstBatches,
    pub(crate) fetches: ConnectionMutex<Fetches>,
    pub(crate) share_session: ConnectionMutex<Option<ShareSession>>,
    pub(crate) time_slice: TimeSlice,
    principal: ConnectionMutex<Principal>,
    sasl: ConnectionMutex<SaslLogin>,
    /// Time since the boot before which no further request begins, because the client has exceeded a quota.
    throttled_until: ConnectionMutex<Option<Duration>>,
    /// `true` if the connection ends after the present response.
    is_dismissed: AtomicBool,
    /// `true` if the request that has just begun lets the next one begin before its response.
    lets_next_begin: AtomicBool,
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
        Client::with_login(service, address, context.budget.clone(), login.unwrap_or(Principal::Anonymous))
    }

    pub(crate) fn with_login(
        service: Arc<Service>,
        address: IpAddr,
        budget: Arc<MemoryBudget>,
        principal: Principal,
    ) -> Client {
        Client {
            principal: ConnectionMutex::new(principal),
            service,
            address,
            budget,
            added_partitions: AddedPartitions::default(),
            first_batches: FirstBatches::default(),
            fetches: ConnectionMutex::default(),
            share_session: ConnectionMutex::default(),
            time_slice: TimeSlice::default(),
            sasl: ConnectionMutex::default(),
            throttled_until: ConnectionMutex::default(),
            is_dismissed: AtomicBool::new(false),
            lets_next_begin: AtomicBool::new(false),
        }
    }

    /// Returns whether the client has a valid login, or needs none.
    pub(crate) fn is_admitted(&self) -> bool {
        let (authorizer, principal) = (&self.service.store.authorizer, self.principal.lock());
        !authorizer.requires_login()
            || (*principal != Principal::Anonymous && authorizer.is_valid(&principal))
    }

    pub(crate) fn principal(&self) -> Principal {
        self.principal.lock().clone()
    }

    /// Returns the name of the user whose shares of memory and threads the client takes, if it has logged in.
    pub(crate) fn user(&self) -> Option<String> {
        self.principal.lock().user_name().map(str::to_owned)
    }

    /// Lets other requests run if this one has had its time. Each loop over the elements of a request or of the state
    /// calls this method. A request with too much memory does not continue after it.
    pub(crate) async fn pause(&self) {
        if self.time_slice.is_over(self.service.clock.time_since_boot()) || request_memory::check().is_err() {
            runtime::task::yield_now().await;
        }
    }

    /// Fails if a partition has no memory to remember one more producer of this client's user.
    pub(crate) fn admit_producer(&self, partition: PartitionKey, producer_id: i64) -> Result<(), KafkaError> {
        let Service { producers, clock, .. } = &*self.service;
        producers.admit(self.principal.lock().user_name(), (partition, producer_id), clock.wall_millis())
    }

    pub(crate) fn log_closing(&self, error: &impl fmt::Display) {
        tracing::info!(address = %self.address, %error, "closing the connection of a client of Kafka");
    }

    pub(crate) fn sasl(&self) -> ConnectionMutexGuard<'_, SaslLogin> {
        self.sasl.lock()
    }

    /// Takes the next message of a SASL login. Returns the answer, or `None` if the login has failed.
    pub(crate) async fn continue_login(&self, message: &[u8]) -> Option<String> {
        let step = std::mem::replace(&mut self.sasl().step, SaslStep::Done);
        let origin = ClientOrigin { protocol: NAME, address: self.address };
        let (next, login, answer) = step.take(&self.service, origin, message).await?;
        self.sasl().step = next;
        login.into_iter().for_each(|principal| *self.principal.lock() = principal);
        Some(answer)
    }

    /// Counts bytes against the client's quota. Returns the time for which its next request waits, in milliseconds.
    pub(crate) fn charge(&self, client_id: &str, direction: Direction, bytes: usize) -> i32 {
        let Service { quotas, clock, .. } = &*self.service;
        let Some(until) = quotas.charge(&self.principal.lock(), client_id, direction, bytes, clock) else {
            return 0;
        };
        *self.throttled_until.lock() = Some(until);
        clock.time_until(until).as_millis() as i32
    }

    /// Returns the time for which the next request must wait, if any.
    pub(crate) fn throttle_time(&self) -> Option<Duration> {
        let mut until = self.throttled_until.lock();
        until.take_if(|until| self.service.clock.time_until(*until).is_zero());
        until.map(|until| self.service.clock.time_until(until))
    }

    /// Lets the next request begin before the response to the one that is beginning.
    pub(crate) fn let_next_begin(&self) {
        self.lets_next_begin.store(true, Ordering::Relaxed);
    }

    /// Returns whether [`Client::let_next_begin`] was called since the last call of this method.
    pub(crate) fn take_lets_next_begin(&self) -> bool {
        self.lets_next_begin.swap(false, Ordering::Relaxed)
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
        let is_internal = matches!(target, Target::Topic(offsets_topic::NAME));
        if is_internal && !offsets_topic::PERMISSIONS.contains(&permission) {
            return Err(offsets_topic::unchangeable());
        }
        let code = match target {
            Target::Topic(_) => ErrorCode::TopicAuthorizationFailed,
            Target::Group(_) => ErrorCode::GroupAuthorizationFailed,
            Target::Transaction(_) => ErrorCode::TransactionalIdAuthorizationFailed,
        };
        if is_internal || !authorizer.requires_login() {
            return if self.denied(target).contains(permission) { Err(code.into()) } else { Ok(()) };
        }
        let checked = authorizer.check(&self.principal.lock(), permission, &target.resource());
        checked.map_err(|error| KafkaError::new(code, error.message))
    }

    pub(crate) fn check_cluster(&self, permission: Permission) -> Result<(), KafkaError> {
        let checked =
            self.service.store.authorizer.check(&self.principal.lock(), permission, &ResourceName::Cluster);
        checked.map_err(|error| KafkaError::new(ErrorCode::ClusterAuthorizationFailed, error.message))
    }

    /// Returns the client's permissions on a target, or else on the cluster. The audit log records nothing.
    ///
    /// Each permission on a target includes `Describe`, unless that one is denied.
    fn permissions(&self, target: Option<Target<'_>>) -> Permissions {
        let (store, resource) = (&self.service.store, target.map_or(ResourceName::Cluster, Target::resource));
        let granted = match &*self.principal.lock() {
            _ if matches!(target, Some(Target::Topic(offsets_topic::NAME))) => {
                offsets_topic::PERMISSIONS.into_iter().collect()
            }
            _ if !store.authorizer.requires_login() => resource.applicable(),
            Principal::User(login) => {
                let access = &store.catalog.schema().access;
                let granted = access.permissions_at(&login.name, login.address, &resource);
                let implied = (target.is_some() && !granted.is_empty()).then_some(Permission::Describe);
                granted.union(implied.into_iter().collect())
            }
            Principal::Node => return resource.applicable(),
            Principal::Anonymous => Permissions::default(),
        };
        granted.without(target.map(|target| self.denied(target)).unwrap_or_default())
    }

    /// Returns a bit for each operation that the client may perform on a target, or else on the cluster.
    pub(crate) fn operations_if(&self, is_requested: bool, target: Option<Target<'_>>) -> i32 {
        if !is_requested {
            return i32::MIN;
        }
        // To create in the cluster means to create any topic.
        let creates =
            target.is_none() && self.permissions(Some(Target::Topic("*"))).contains(Permission::Create);
        acl::operation_bits(
            target,
            self.permissions(target).union(creates.then_some(Permission::Create).into_iter().collect()),
        )
    }

    /// Returns what ACLs deny to the client. While clients need no login, they all have the name `ANONYMOUS`.
    fn denied(&self, target: Target<'_>) -> Permissions {
        let access = &self.service.store.catalog.schema().access;
        if access.acl.is_empty() {
            return Permissions::default();
        }
        let user = self.user().filter(|_| self.service.store.authorizer.requires_login());
        access.denied_at(user.as_deref().unwrap_or("ANONYMOUS"), self.address, &target.resource())
    }

    pub(crate) fn may_see(&self, target: Target<'_>) -> bool {
        self.permissions(Some(target)).contains(Permission::Describe)
    }

    pub(crate) fn check_visible(&self, target: Target<'_>) -> Result<(), KafkaError> {
        if self.may_see(target) {
            return Ok(());
        }
        // A client that may read lacks only the permission to describe.
        self.check(Permission::Read, target).and_then(|()| self.check(Permission::Describe, target))
    }

    /// Returns the partitions that exist among the `wanted` ones, or all partitions. Checks no permission.
    pub(crate) async fn known_partitions(
        &self,
        wanted: Option<Vec<TopicPartitions>>,
    ) -> Vec<(Arc<Topic>, BTreeSet<usize>)> {
        let (topics, mut found) = (self.service.store.logs.topics(), BTreeMap::new());
        let Some(wanted) = wanted else {
            return topics
                .iter()
                .map(|topic| (topic.clone(), (0..topic.partitions.len()).collect()))
                .collect();
        };
        for TopicPartitions { name, partitions } in wanted {
            self.pause().await;
            let Some(topic) = topics.named(&name) else { continue };
            let indexes = partitions.into_iter().filter_map(|index| usize::try_from(index).ok());
            let (_, known) = found.entry(name).or_insert_with(|| (topic.clone(), BTreeSet::new()));
            known.extend(indexes.filter(|index| *index < topic.partitions.len()));
        }
        found.into_values().collect()
    }

    /// Returns the topic that a request names, if the client has the permission. Without one, it must only be allowed
    /// to see the topic. The name counts if the id is 0.
    pub(crate) fn topic(
        &self,
        name: &str,
        id: u128,
        permission: Option<Permission>,
    ) -> Result<Arc<Topic>, KafkaError> {
        let found = if id == 0 { self.service.topic_named(name) } else { self.service.topic_with_id(id) };
        let name = if id == 0 { name } else { &found.as_ref().ok_or(ErrorCode::UnknownTopicId)?.name };
        match permission {
            Some(permission) => self.check(permission, Target::Topic(name))?,
            None => self.check_visible(Target::Topic(name))?,
        }

        Ok(found.ok_or(ErrorCode::UnknownTopicOrPartition)?)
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
            self.service.store.authorizer.authorize_state(&self.principal.lock(), action, group, all_data);
        Ok((permit.map_err(KafkaError::of_partition)?, group))
    }
}
