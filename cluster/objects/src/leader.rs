//! Does the work of the node that leads the index's first range. It stores nothing between its steps, so another node can continue at any time.

use std::{collections::BTreeMap, time::Duration};

use api::ReplicaSet;
use catalog::{
    CatalogCommand,
    move_timer::MoveTimer,
    replica_moves::{MoveAction, MoveStep},
    replica_placement::Movable,
};
use core_types::{Error, ErrorKind};
use runtime::sync::Mutex;

use crate::{
    context::Context,
    index::{
        Freshness, contents, copies,
        expiry::{self, Position},
        files::{calls, leases, purge},
        metadata,
        transaction::IndexTransaction,
        uploads,
    },
    release_clock::ReleaseClock,
};

/// Time between two steps of the moves.
const MOVE_INTERVAL: Duration = Duration::from_millis(250);
/// Length of the ticks that a [`MoveTimer`] counts.
const PLAN_TICK: Duration = Duration::from_millis(50);
/// Time between two searches for released content, and for new expiry rules.
const GARBAGE_INTERVAL: Duration = Duration::from_secs(1);
/// Time between two searches for leases that have expired.
const LEASE_INTERVAL: Duration = Duration::from_secs(10);

/// Time between two applications of the same expiry rules.
const EXPIRY_INTERVAL: Duration = Duration::from_secs(3_600);
/// Ratio of the pause after a step without work to that step's duration. [`PAUSE_MAX`] limits the pause.
const PAUSE_FACTOR: u32 = 10;
const PAUSE_MAX: Duration = Duration::from_secs(10);

/// Repeats `step` while this node leads. The step returns whether the next one should follow at once.
async fn repeat<F: Future<Output = Result<bool, Error>>>(
    context: &Context,
    interval: Duration,
    mut step: impl FnMut() -> F,
) {
    loop {
        let (clock, leads) =
            (&context.host.clock, context.host.group.status().leader == Some(context.host.published.local));
        let began = clock.time_since_boot();
        let pause = match if leads { step().await } else { Ok(false) } {
            Ok(true) => Duration::ZERO,
            Ok(false) => ((clock.time_since_boot() - began) * PAUSE_FACTOR).clamp(interval, PAUSE_MAX),
            Err(cause) => {
                tracing::debug!("a step of the leader of the objects has failed: {cause}");
                interval
            }
        };
        runtime::time::sleep(pause).await;
    }
}

/// Moves volumes until it is dropped. See [`copies`] for the steps.
pub(crate) async fn move_volumes(context: &Context) {
    let timer = Mutex::default();
    repeat(context, MOVE_INTERVAL, || move_step(context, &timer)).await;
}

async fn move_step(context: &Context, timer: &Mutex<MoveTimer>) -> Result<bool, Error> {
    let current = context.host.published.current()?;
    let cluster = current.cluster();
    if cluster.volumes.is_empty() {
        return Ok(false);
    }
    let read = |it: &mut IndexTransaction| {
        let (placements, mut finished) = (copies::placements(it)?, Vec::new());
        for (volume, placement) in placements.iter().enumerate() {
            if copies::can_finish_move(it, volume as u32, placement)? {
                let (group, number, action) =
                    (placement.group, placement.moves.number, MoveAction::Finish(0));
                finished.push(MoveStep { topic: None, partition: volume, group, number, action });
            }
        }
        Ok((placements, finished))
    };
    let (placements, steps) = context.index.run_task(Freshness::Local, read).await?;
    if placements[..] != cluster.volumes[..] {
        return context.copy_placements().await.map(|()| true);
    }
    let command = if steps.is_empty() {
        let tick = context.host.clock.time_since_boot().div_duration_f64(PLAN_TICK) as u64;
        timer.lock().take_turn(&[cluster.clone() as _], tick).then(|| plan(&current)).flatten()
    } else {
        Some(CatalogCommand::MoveReplicas(steps))
    };
    let Some(command) = command else { return Ok(false) };
    context.propose(command).await.inspect_err(|_| *timer.lock() = MoveTimer::default()).map(|()| true)
}

/// Returns the command that begins moves. Once the existing volumes are spread evenly, it may add further ones.
fn plan(current: &catalog::CurrentCatalog) -> Option<CatalogCommand> {
    let (cluster, steps) = (current.cluster(), current.next_moves(Movable::Volumes));
    if !steps.is_empty() {
        return Some(CatalogCommand::MoveReplicas(steps));
    }
    let is_settled = !cluster.volumes.iter().any(ReplicaSet::is_moving);
    let replicas = is_settled.then(|| current.place_volumes()).filter(|replicas| !replicas.is_empty())?;
    Some(CatalogCommand::AddVolumes { existing: cluster.volumes.len(), replicas })
}

/// Releases deleted content, and forgets removed nodes, until it is dropped.
pub(crate) async fn collect_garbage(context: &Context) {
    let release_clock = Mutex::new(ReleaseClock::new(context.local.settings.release_delay));
    let step = || {
        let until_us = release_clock.lock().due_until_us(&context.host.clock);
        let removed = context.removed_nodes();
        context.index.run_task(Freshness::Local, move |it| {
            Ok(contents::release_due(it, until_us, &removed)? || copies::forget_nodes(it, &removed)?)
        })
    };
    repeat(context, GARBAGE_INTERVAL, step).await;
}

/// Migrates the metadata, purges deleted directories, forgets old calls, and aborts expired uploads, until it is dropped.
pub(crate) async fn remove_leftovers(context: &Context) {
    let step = || {
        context.index.run_task(Freshness::Local, move |it| {
            Ok(metadata::migrate(it)?
                || calls::drop_old(it)?
                || uploads::abort_expired(it)?
                || purge::step(it)?)
        })
    };
    repeat(context, GARBAGE_INTERVAL, step).await;
}

/// Closes the files whose writers have stopped renewing their leases, until it is dropped.
pub(crate) async fn expire_leases(context: &Context) {
    let step = || async {
        let mut from = Vec::new();
        loop {
            let found = context.index.run_task(Freshness::Local, move |it| leases::search(it, &from)).await?;
            let Some(last) = found.last() else { return Ok(false) };
            from = [last, &[0][..]].concat();
            for key in found {
                match context.index.run_task(Freshness::Local, move |it| leases::expire(it, &key)).await {
                    // The events of this file's bucket wait for their topic, which must not hold up other buckets.
                    Err(cause) if cause.kind == ErrorKind::Busy => {}
                    expired => expired?,
                }
            }
            runtime::task::yield_now().await;
        }
    };
    repeat(context, LEASE_INTERVAL, step).await;
}

/// Applies the expiry rules of all buckets until it is dropped: new rules at once, and then once an hour.
pub(crate) async fn expire(context: &Context) {
    // For each bucket, its encoded rules and the time at which they are due again.
    let schedule = Mutex::new(BTreeMap::new());
    let step = || async {
        let buckets = context.index.run_task(Freshness::Local, |it| expiry::buckets_with_rules(it)).await?;
        schedule.lock().retain(|name, _| buckets.binary_search_by(|(it, _)| it.cmp(name)).is_ok());
        let mut has_applied = false;
        for (bucket, rules) in buckets {
            let now = context.host.clock.time_since_boot();
            if schedule.lock().get(&bucket).is_none_or(|(known, due)| *known != rules || *due <= now) {
                match apply_rules(context, &bucket).await {
                    // The events of this bucket wait for their topic, which must not hold up other buckets.
                    Err(cause) if cause.kind == ErrorKind::Busy => continue,
                    Err(cause) if cause.kind == ErrorKind::Invalid => {
                        tracing::warn!("the expiry rules of {bucket} fail: {cause}")
                    }
                    applied => applied?,
                }
                schedule.lock().insert(bucket, (rules.to_vec(), now + EXPIRY_INTERVAL));
                has_applied = true;
            }
        }
        Ok(has_applied)
    };
    repeat(context, GARBAGE_INTERVAL, step).await;
}

async fn apply_rules(context: &Context, bucket: &str) -> Result<(), Error> {
    let mut next = Some((0, Position::Objects(String::new())));
    while let Some(position) = next {
        let (bucket, began) = (bucket.to_owned(), context.host.clock.time_since_boot());
        next =
            context.index.run_task(Freshness::Local, move |it| expiry::step(it, &bucket, &position)).await?;
        // Pausing as long as the step took leaves the index to clients for at least half of the time.
        runtime::time::sleep(context.host.clock.time_since_boot() - began).await;
    }
    Ok(())
}
