//! The client of a connection: its login, and its permissions on topics and consumer groups.
//!
//! The resources are `data:kafka:topic/NAME`, `data:kafka:group/NAME` and `data:kafka:transaction/NAME`. ACLs also
//! grant on [parts](Area) of them.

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

use api::{
    Action, NewPartitions, Permission, Permissions, Permit, Principal, ResourceName, Topic, TopicChange,
};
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
    target::{Area, Target, all_data},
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
        !authorizer.restricts(&principal)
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

    /// Fails unless the client has a permission. `Alter` and `Describe` do not include the configs.
    pub(crate) fn check(&self, permission: Permission, target: Target<'_>) -> Result<(), KafkaError> {
        self.check_in(Area::Admin, permission, Some(target))
    }

    pub(crate) fn check_cluster(&self, permission: Permission) -> Result<(), KafkaError> {
        self.check_in(Area::Admin, permission, None)
    }

    /// Fails unless the client may describe or alter the configs of a target, or else those of the cluster.
    pub(crate) fn check_configs(
        &self,
        permission: Permission,
        target: Option<Target<'_>>,
    ) -> Result<(), KafkaError> {
        self.check_in(Area::Configs, permission, target)
    }

    fn check_in(
        &self,
        area: Area,
        permission: Permission,
        target: Option<Target<'_>>,
    ) -> Result<(), KafkaError> {
        let is_internal = matches!(target, Some(Target::Topic(offsets_topic::NAME)));
        if is_internal && !offsets_topic::PERMISSIONS.contains(&permission) {
            return Err(offsets_topic::unchangeable());
        }
        // Producers and consumers need only the whole area, so they are spared the search in a second one.
        let area =
            if matches!(permission, Permission::Alter | Permission::Describe) { area } else { Area::Whole };
        if self.permissions(area, target).contains(permission) {
            return Ok(());
        }

        let code = match target {
            Some(Target::Topic(_)) => ErrorCode::TopicAuthorizationFailed,
            Some(Target::Group(_)) => ErrorCode::GroupAuthorizationFailed,
            Some(Target::Transaction(_)) => ErrorCode::TransactionalIdAuthorizationFailed,
            None => ErrorCode::ClusterAuthorizationFailed,
        };
        let (authorizer, principal) = (&self.service.store.authorizer, self.principal());
        match authorizer.check(&principal, permission, &Area::Whole.resource(target)) {
            Err(error) => Err(KafkaError::new(code, error.message)),
            Ok(()) => {
                authorizer.report_refusal(&principal, permission, &area.resource(target));
                Err(code.into())
            }
        }
    }

    /// Returns the client's permissions in an area of a target, or else of the cluster. The audit log records nothing.
    fn permissions(&self, area: Area, target: Option<Target<'_>>) -> Permissions {
        use Permission::{Alter, Describe, Drop, Read, Write};
        let mut granted = self.granted(Area::Whole, target);
        let mut denied = self.denied(Area::Whole, target);
        if area == Area::Whole {
            return granted.without(denied);
        }

        // As in Kafka, some operations include `Describe`. The store's own permissions on the cluster do not.
        let own = self.granted(area, target);
        let implying = if target.is_some() { granted.union(own) } else { own };
        let implies = |permission| {
            permission == Alter || (area == Area::Admin && [Read, Write, Drop].contains(&permission))
        };
        let implied = implying.iter().any(implies).then_some(Describe);
        granted =
            granted.union(own.iter().filter(|own| [Alter, Describe].contains(own)).chain(implied).collect());
        denied = denied.union(self.denied(area, target));
        granted.without(denied)
    }

    /// Returns what is granted to the client on exactly one area.
    fn granted(&self, area: Area, target: Option<Target<'_>>) -> Permissions {
        let store = &self.service.store;
        match &*self.principal.lock() {
            _ if matches!(target, Some(Target::Topic(offsets_topic::NAME))) => {
                offsets_topic::PERMISSIONS.into_iter().collect()
            }
            principal @ Principal::User(login) if store.authorizer.is_valid(principal) => store
                .catalog
                .schema()
                .access
                .permissions_at(&login.name, login.address, &area.resource(target)),
            principal if !store.authorizer.is_superuser(principal) => Permissions::default(),
            _ if target.is_none() => ResourceName::Cluster.applicable(),
            _ => Permission::ALL.into_iter().collect(),
        }
    }

    /// Returns what ACLs deny to the client. A client without a role has the name `ANONYMOUS`, and may always manage ACLs.
    fn denied(&self, area: Area, target: Option<Target<'_>>) -> Permissions {
        let access = &self.service.store.catalog.schema().access;
        if access.acl.is_empty() {
            return Permissions::default();
        }
        let Some(name) = self.user().or(target.map(|_| "ANONYMOUS".to_owned())) else {
            return Permissions::default();
        };
        access.denied_at(&name, self.address, &area.resource(target))
    }

    /// Returns a bit for each operation that the client may perform on a target, or else on the cluster.
    pub(crate) fn operations_if(&self, is_requested: bool, target: Option<Target<'_>>) -> i32 {
        if !is_requested {
            return i32::MIN;
        }
        // To create in the cluster means to create any topic.
        let creates = target.is_none()
            && self.permissions(Area::Whole, Some(Target::Topic("*"))).contains(Permission::Create);
        let creation: Permissions = creates.then_some(Permission::Create).into_iter().collect();
        acl::operation_bits(target, |area| self.permissions(area, target).union(creation))
    }

    pub(crate) fn may_see(&self, target: Target<'_>) -> bool {
        self.permissions(Area::Admin, Some(target)).contains(Permission::Describe)
    }

    pub(crate) fn may_see_configs(&self, target: Target<'_>) -> bool {
        self.permissions(Area::Configs, Some(target)).contains(Permission::Describe)
    }

    pub(crate) fn check_visible(&self, target: Target<'_>) -> Result<(), KafkaError> {
        if self.may_see(target) {
            return Ok(());
        }
        // A client that may read lacks only the permission to describe.
        self.check(Permission::Read, target).and_then(|()| self.check(Permission::Describe, target))
    }

    /// Makes a change of topics for which the caller has checked the client's permission.
    pub(crate) async fn change_topic(&self, name: &str, change: TopicChange) -> Result<(), KafkaError> {
        self.report_change(|| match &change {
            TopicChange::Create { .. } => format!("CREATE TOPIC {name}"),
            TopicChange::Delete { .. } => format!("DROP TOPIC {name}"),
            TopicChange::Configure { settings, .. } => {
                format!(
                    "ALTER TOPIC {name} SET {}",
                    Vec::from_iter(settings.keys().map(String::as_str)).join(", ")
                )
            }
            _ => format!("ALTER TOPIC {name} PARTITIONS"),
        });
        self.service.change_topics(change).await
    }

    /// Creates a topic whose name, settings and permission were checked. Returns its id.
    pub(crate) async fn create_topic(
        &self,
        name: &str,
        settings: BTreeMap<String, String>,
        (replication_factor, partitions): (Option<usize>, NewPartitions),
    ) -> Result<u128, KafkaError> {
        self.check_no_collision(name)?;
        let id = self.service.entropy.uuid();
        let change =
            TopicChange::Create { name: name.to_owned(), id, settings, replication_factor, partitions };
        self.change_topic(name, change).await?;
        self.service.wait_for_leaders(id).await;
        Ok(id)
    }

    /// Fails if the name of another topic differs from `name` only in `.` and `_`, which Kafka's metrics confuse.
    pub(crate) fn check_no_collision(&self, name: &str) -> Result<(), KafkaError> {
        let unified = |byte: u8| if byte == b'.' { b'_' } else { byte };
        let collides =
            |other: &str| other != name && other.bytes().map(unified).eq(name.bytes().map(unified));
        let topics = self.service.store.logs.topics();
        if name.contains(['.', '_'])
            && topics.named(name).is_none()
            && topics.iter().any(|topic| collides(&topic.name))
        {
            let why = format!("the name of another topic differs from {name} only in '.' and '_'");
            return Err(KafkaError::new(ErrorCode::InvalidTopic, why));
        }
        Ok(())
    }

    /// Records an allowed change of definitions in the audit log.
    pub(crate) fn report_change(&self, describe: impl FnOnce() -> String) {
        self.service.store.authorizer.report_change(&self.principal(), describe);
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
