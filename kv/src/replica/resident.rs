//! Loads the records that a replica always has in memory.

use std::{collections::BTreeMap, sync::Arc};

use api::{ReadTier, StateStore};
use bytes::Bytes;
use core_types::{Decoder, Error};

use crate::{
    formats::records::{
        AttemptId, BOUNDARIES, BOUNDS_KEY, DECISIONS, Decision, INTENT_STATES, PREPARED, QUEUES, QueueBounds,
    },
    ranges::{Range, RangeMap},
    replica::{intent_state::Intents, prepared::Prepared},
};

#[derive(Default)]
pub(crate) struct Resident {
    /// The queues that are not empty.
    pub(crate) queues: BTreeMap<Bytes, QueueBounds>,
    pub(crate) prepared: BTreeMap<AttemptId, Arc<Prepared>>,
    /// The decisions that are not released.
    pub(crate) decisions: BTreeMap<AttemptId, Decision>,
    /// The keys of this range, if they are stored. `since` is the timestamp of their last change.
    pub(crate) bounds: Option<Range>,
    /// Empty except in the first range.
    pub(crate) map: Arc<RangeMap>,
}

impl Resident {
    pub(crate) fn load(store: &dyn StateStore) -> Result<Resident, Error> {
        let records = |kind: u8| store.scan(&[kind], Some(&[kind + 1]), ReadTier::Disk);
        let attempt_of = |key: &[u8]| AttemptId::decode(&mut Decoder::new(&key[1..]));
        let mut resident = Resident::default();
        let mut pieces = BTreeMap::<_, Vec<u8>>::new();
        for record in records(QUEUES)? {
            let (key, value) = record?;
            resident.queues.insert(Bytes::copy_from_slice(&key[1..]), QueueBounds::decode(&value)?);
        }
        for record in records(BOUNDARIES)? {
            Arc::make_mut(&mut resident.map).add(Range::decode(&record?.1)?);
        }
        resident.bounds =
            store.get(BOUNDS_KEY, ReadTier::Disk)?.map(|record| Range::decode(&record)).transpose()?;
        for record in records(DECISIONS)? {
            let (key, value) = record?;
            resident.decisions.insert(attempt_of(&key)?, Decision::decode(&value)?);
        }
        for record in records(PREPARED)? {
            let (key, value) = record?;
            pieces.entry(attempt_of(&key)?).or_default().extend_from_slice(&value);
        }
        for (attempt, stored) in pieces {
            let mut prepared = Prepared::decode(stored.into())?;
            if let Some(state) = store.get(&attempt.key(INTENT_STATES), ReadTier::Disk)? {
                prepared.intents = Some(Intents::decode(attempt, &state)?);
            }
            resident.prepared.insert(attempt, Arc::new(prepared));
        }
        Ok(resident)
    }
}
