//! Reads the rows that this node stores.
//!
//! Each read gets the ring version from which the reader was chosen. This node must still accept this version *after*
//! reading. Otherwise, an answer could lack rows that were written or removed meanwhile, when other nodes were already
//! the owners.

use std::sync::Arc;

use core_types::{Error, TableId};
use lsm::{
    ReadSpec,
    tree::{ReadTier, TreeError},
};

use super::answer::ReplicaAnswer;
use crate::context::TablesContext;

/// Reads on the calling thread if the data is in memory, otherwise on a thread that may wait for the disk. `done` also
/// gets the read request back.
pub(super) fn read_own<A: ReplicaAnswer>(
    context: &Arc<TablesContext>,
    spec: ReadSpec,
    ring_version: u64,
    done: impl FnOnce(ReadSpec, Result<A, Error>) + Send + 'static,
) {
    match read_in_memory(context, &spec, ring_version) {
        Some(answer) => done(spec, answer),
        None => read_on_disk(context, spec, ring_version, done),
    }
}

/// Reads on the calling thread. Returns `None` if some of the data is not in memory.
pub(super) fn read_in_memory<A: ReplicaAnswer>(
    context: &TablesContext,
    spec: &ReadSpec,
    ring_version: u64,
) -> Option<Result<A, Error>> {
    match A::read(context, spec, ReadTier::Memory) {
        Err(TreeError::WouldBlock) => None,
        found => Some(check_answer(context, (spec.table, ring_version), found.map_err(Error::from))),
    }
}

/// Reads on a thread that may wait for the disk. `done` also gets the read request back.
pub(super) fn read_on_disk<A: ReplicaAnswer>(
    context: &Arc<TablesContext>,
    spec: ReadSpec,
    ring_version: u64,
    done: impl FnOnce(ReadSpec, Result<A, Error>) + Send + 'static,
) {
    let own = context.clone();
    context.read_pool.submit(Box::new(move |turn| {
        let found = turn.and_then(|()| Ok(A::read(&own, &spec, ReadTier::Disk)?));
        let answer = check_answer(&own, (spec.table, ring_version), found);
        done(spec, answer);
    }));
}

/// Checks that the table still exists, and that this node still accepts the ring version of the read. If the table was
/// dropped during the read, the answer must be an error, not an empty page.
fn check_answer<A>(
    context: &TablesContext,
    (table, ring_version): (TableId, u64),
    found: Result<A, Error>,
) -> Result<A, Error> {
    let answer = found?;
    context.check_ring(table, ring_version)?;
    Ok(answer)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use bytes::Bytes;
    use core_types::{DecodeError, Decoder, Encoder, ErrorKind};

    use super::{super::answer::AnswerKind, *};
    use crate::{table_info::BATCH_LOG, testing::TestTables};

    /// An answer during whose read the ring changes `STEPS` times.
    struct SlowAnswer<const STEPS: u64>;

    impl<const STEPS: u64> ReplicaAnswer for SlowAnswer<STEPS> {
        const KIND: AnswerKind = AnswerKind::Page;

        fn read(context: &TablesContext, spec: &ReadSpec, _tier: ReadTier) -> Result<Self, TreeError> {
            let mut infos = context.all_tables();
            let info = Arc::make_mut(infos.get_mut(&spec.table).unwrap());
            Arc::make_mut(&mut info.ring).version += STEPS;
            context.publish_tables(context.schema_epoch(), infos);
            Ok(SlowAnswer)
        }

        fn put(&self, _out: &mut Encoder) {}

        fn take(_reader: &mut Decoder<'_>) -> Result<Self, DecodeError> {
            Ok(SlowAnswer)
        }
    }

    /// Returns the outcome of a read during which the ring changes `STEPS` times.
    fn outcome<const STEPS: u64>(context: &TablesContext) -> Result<(), ErrorKind> {
        let ring_version = context.table_info(BATCH_LOG).unwrap().ring.version;
        let spec = ReadSpec::partition(BATCH_LOG, Bytes::new(), 0);
        let answer = read_in_memory::<SlowAnswer<STEPS>>(context, &spec, ring_version).unwrap();
        answer.map(drop).map_err(|error| error.kind)
    }

    #[test]
    fn a_read_fails_if_the_ring_has_changed_twice_when_it_ends() {
        let node = TestTables::start();
        assert_eq!(outcome::<0>(&node.context), Ok(()));
        assert_eq!(outcome::<1>(&node.context), Ok(()), "quorums of neighbouring versions overlap");
        assert_eq!(outcome::<2>(&node.context), Err(ErrorKind::Moved));
    }
}
