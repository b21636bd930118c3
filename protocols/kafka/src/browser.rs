//! Shows topics and groups to the console. It reads this node's replicas, so it knows no offsets of other partitions.

mod records;

use std::sync::Arc;

use api::{Action, BatchSelection, FoundBatches, Permission, Topic};
use core_types::{Error, ErrorKind};
use protocol_common::{DataBrowser, DataCell, DataFuture, DataPage, DataRequest, MemoryBudget, NameList};
use runtime::request_memory::RequestMeter;

use crate::{
    client::Client,
    errors::{ErrorCode, KafkaError},
    groups::Window,
    ops::counted_read::CountedBatches,
    service::Service,
    target::Target,
};

const TOPICS: &str = "topics";
const GROUPS: &str = "groups";

/// Serves the paths `[]`, `[topics]`, `[topics, TOPIC]`, `[topics, TOPIC, PARTITION]`, `[groups]` and `[groups, GROUP]`.
impl DataBrowser for Service {
    fn list(self: Arc<Self>, request: DataRequest) -> DataFuture<DataPage> {
        // The reads take the memory of the request, and none of the client's.
        let (address, budget) = (request.client.peer.ip(), Arc::new(MemoryBudget::new(0)));
        let client = Client::with_login(self.clone(), address, budget, request.principal.clone());
        let (user, meter) = (client.user(), RequestMeter::new(&request.memory));
        Box::pin(async move {
            let page = self.long_requests.run_future(user.as_deref(), Reader { client, request }.page());
            meter.measure_future(page).await.ok_or(Error::bug("the request has panicked"))?
        })
    }
}

/// Reads one page.
struct Reader {
    client: Client,
    request: DataRequest,
}

impl Reader {
    async fn page(self) -> Result<DataPage, Error> {
        if self.client.service.is_cut_off() {
            return Err(Error::busy("this node does not reach a majority of the cluster"));
        }
        match Vec::from_iter(self.request.path.iter().map(String::as_str))[..] {
            [] => self.kinds(),
            [TOPICS] => self.topics(),
            [TOPICS, name] => self.partitions(&self.topic(name, None)?).await,
            [TOPICS, name, index] => {
                let index = index.parse().map_err(|_| DataRequest::unknown_path())?;
                self.records(&self.topic(name, Some(Permission::Read))?, index).await
            }
            [GROUPS] => self.groups().await,
            [GROUPS, id] => self.offsets(id).await,
            _ => Err(DataRequest::unknown_path()),
        }
    }

    fn kinds(&self) -> Result<DataPage, Error> {
        let mut list = NameList::new(&self.request, &[("kind", "text")])?;
        for kind in [GROUPS, TOPICS] {
            if list.admit(kind) {
                list.page.push(vec![DataCell::text(kind)], &[kind]);
            }
        }
        Ok(list.page)
    }

    fn topic(&self, name: &str, permission: Option<Permission>) -> Result<Arc<Topic>, Error> {
        let topic = self.client.topic(name, 0, permission).map_err(store_error)?;
        Some(topic).filter(|topic| topic.id != crate::offsets_topic::ID).ok_or_else(DataRequest::unknown_path)
    }

    fn topics(&self) -> Result<DataPage, Error> {
        let mut list = NameList::new(
            &self.request,
            &[("topic", "text"), ("partitions", "number"), ("replicas", "number")],
        )?;
        for topic in self.client.service.store.logs.topics().iter() {
            if !list.has_ended() && self.client.may_see(Target::Topic(&topic.name)) && list.admit(&topic.name)
            {
                let replicas = topic.partitions.iter().map(|partition| partition.replicas.len()).min();
                let cells =
                    vec![DataCell::text(&topic.name), DataCell::of(topic.partitions.len()), number(replicas)];
                list.page.push(cells, &[TOPICS, &topic.name]);
            }
        }
        Ok(list.page)
    }

    async fn partitions(&self, topic: &Arc<Topic>) -> Result<DataPage, Error> {
        let columns = ["partition", "leader", "first offset", "end offset"].map(|name| (name, "number"));
        let (mut list, service) = (NameList::new(&self.request, &columns)?, &self.client.service);
        for (index, partition) in (0_i32..).zip(&topic.partitions) {
            if list.admit(index.to_be_bytes()) {
                let leader = service.leader(partition.group).map(|leader| leader.node);
                let leader = leader.filter(|node| service.store.catalog.cluster().is_live(*node));
                let (first, end) =
                    self.bounds(topic, index).await.ok().map(|it| (it.offsets.start, it.offsets.end)).unzip();
                let cells = vec![DataCell::of(index), number(leader), number(first), number(end)];
                list.page.push(cells, &[TOPICS, &topic.name, &index.to_string()]);
            }
        }
        Ok(list.page)
    }

    async fn groups(&self) -> Result<DataPage, Error> {
        let mut list =
            NameList::new(&self.request, &[("group", "text"), ("members", "number"), ("lag", "number")])?;
        let coordinator = &self.client.service.coordinator;
        coordinator.barrier().await?;
        let mut from = list.start().utf8_chunks().next().map_or("", |chunk| chunk.valid()).to_owned();
        while !list.has_ended()
            && let Some((id, members)) = coordinator.group_from(&from)
        {
            self.client.pause().await;
            if self.client.may_see(Target::Group(&id)) && list.admit(&id) {
                let cells =
                    vec![DataCell::text(&id), DataCell::of(members), number(self.total_lag(&id).await)];
                list.page.push(cells, &[GROUPS, &id]);
            }
            from = id + "\0";
        }
        Ok(list.page)
    }

    /// Returns `None` unless this node knows the ends of all partitions.
    async fn total_lag(&self, id: &str) -> Option<i64> {
        let mut total = 0_i64;
        for (topic, index, window) in self.visible_offsets(id)? {
            total = total.saturating_add(window.lag(self.bounds(&topic, index).await.ok()?.offsets.end));
        }
        Some(total)
    }

    async fn offsets(&self, id: &str) -> Result<DataPage, Error> {
        self.client.check_visible(Target::Group(id)).map_err(store_error)?;
        self.client.service.coordinator.barrier().await?;
        let numbers = ["partition", "offset", "end offset", "lag"].map(|name| (name, "number"));
        let mut list = NameList::new(&self.request, &[&[("topic", "text")], &numbers[..]].concat())?;
        let mut offsets = self.visible_offsets(id).ok_or_else(DataRequest::unknown_path)?;
        offsets.sort_by(|one, other| one.0.name.cmp(&other.0.name));
        for (topic, index, window) in offsets {
            if list.admit(format!("{} {index:010}", topic.name)) {
                let end = self.bounds(&topic, index).await.ok().map(|found| found.offsets.end);
                let mut cells =
                    vec![DataCell::text(&topic.name), DataCell::of(index), DataCell::of(window.start)];
                cells.extend([end, end.map(|end| window.lag(end))].map(number));
                list.page.push(cells, &[TOPICS, &topic.name, &index.to_string()]);
            }
        }
        Ok(list.page)
    }

    /// Returns the topic, the partition and the value of a group's offsets, in the topics that the user may see.
    fn visible_offsets(&self, id: &str) -> Option<Vec<(Arc<Topic>, i32, Window)>> {
        let (service, topics) = (&self.client.service, self.client.service.store.logs.topics());
        let offsets = service.coordinator.committed_offsets(id)?.into_iter();
        let named = offsets
            .filter_map(|((topic, index), offset)| Some((topics.with_id(topic)?.clone(), index, offset)));
        Some(named.filter(|(topic, ..)| self.client.may_see(Target::Topic(&topic.name))).collect())
    }

    /// Returns the offsets of a partition, without any batch.
    async fn bounds(&self, topic: &Arc<Topic>, index: i32) -> Result<FoundBatches, Error> {
        Ok(self.read(topic, index, -1).await?.found)
    }

    /// Reads about a megabyte of batches, up to the first open transaction.
    async fn read(&self, topic: &Arc<Topic>, index: i32, offset: i64) -> Result<CountedBatches, Error> {
        self.client.pause().await;
        let (permit, group) =
            self.client.partition(&Ok(topic.clone()), index, Action::Read).map_err(store_error)?;
        let selection = BatchSelection::From { offset, max_bytes: 1 << 20, is_stable: true };
        let read =
            |completion| self.client.service.store.logs.read_replica(permit, group, selection, completion);
        match CountedBatches::count(self.request.memory.clone(), read).await {
            Ok(CountedBatches { memory: None, .. }) => Err(store_error(KafkaError::short_of_memory())),
            Err(error) if error.kind == ErrorKind::Moved => {
                let nodes =
                    Vec::from_iter(topic.partitions[index as usize].replicas.iter().map(ToString::to_string));
                let nodes = nodes.join(" or ");
                Err(Error::busy(format!(
                    "this node has no complete replica of the partition: use the console of node {nodes}"
                )))
            }
            read => read,
        }
    }
}

fn number(value: Option<impl ToString>) -> DataCell {
    value.map_or(DataCell::Null, DataCell::of)
}

fn store_error(KafkaError { code, message }: KafkaError) -> Error {
    match code {
        ErrorCode::UnknownTopicOrPartition => DataRequest::unknown_path(),
        ErrorCode::TopicAuthorizationFailed | ErrorCode::GroupAuthorizationFailed => Error::new(
            ErrorKind::PermissionDenied,
            message.unwrap_or("an ACL denies this request".to_owned()),
        ),
        _ => Error::busy(message.unwrap_or(format!("{code:?}"))),
    }
}
