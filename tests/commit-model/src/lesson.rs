//! Makes the runs that `docs/learn/transactions.md` shows: the same faults with three protocols.

use crate::{
    invariants,
    omission::Rules,
    step::{RequestId, RequestKind, Source, Step},
    story::Story,
    textbook::{Fault, Protocol, Run},
    workload::{Attempt, KEYS, Program, RANGES, RangeId, TransactionId},
    world::World,
};

const A: RangeId = RANGES[0];
const B: RangeId = RANGES[1];
const WRITER: TransactionId = TransactionId(0);
const READER: TransactionId = TransactionId(1);
const ATTEMPT: Attempt = Attempt { transaction: WRITER, number: 0 };

/// Returns each run as its lines, after a title.
pub(crate) fn runs() -> Vec<String> {
    let textbook = |protocol, fault, orders| Run::new(protocol, fault, orders).story;
    let runs = [
        ("two-phase commit, the coordinator dies", textbook(Protocol::TwoPhase, Fault::Death, 2)),
        ("three-phase commit, the coordinator dies", textbook(Protocol::ThreePhase, Fault::Death, 2)),
        ("three-phase commit, a partition", textbook(Protocol::ThreePhase, Fault::Partition, 3)),
        ("Holdfast, the coordinator dies", replicated(dying_coordinator)),
        ("Holdfast, a partition", replicated(partition)),
    ];
    runs.map(|(title, story)| format!("# {title}\n{story}")).into()
}

/// Lets a transaction prepare in A, and then runs `faults`. Returns what has happened since its last read.
fn replicated(faults: fn(&mut World)) -> String {
    let program = |reads, writes| Program { reads, writes, has_record: false, refreshes: false, decider: B };
    let programs = [program(Vec::new(), KEYS[..2].to_vec()), program(vec![KEYS[0]], Vec::new())];
    let mut world = World::new(&programs, Rules(None), Story(None));
    take(&mut world, &[Step::Continue(WRITER, Source::Newest); 5]);
    world.cluster.story = Story(Some(String::new()));
    take(
        &mut world,
        &[Step::Continue(WRITER, Source::Newest), arrival(RequestKind::Prepare, A), Step::Apply(A)],
    );
    faults(&mut world);
    invariants::check_settled(&world).expect("the run ends with the same outcome in both ranges");
    world.cluster.story.0.unwrap_or_default()
}

fn dying_coordinator(world: &mut World) {
    take(world, &[Step::Die(WRITER)]);
    take(world, &[Step::Continue(READER, Source::Newest); 4]);
    end_orphan(world);
}

/// Cuts B's leader off with the coordinator, after it has proposed the decision. B's other replicas go on.
fn partition(world: &mut World) {
    let commit = Step::Commit(B, ATTEMPT);
    take(world, &[Step::Continue(WRITER, Source::Newest), arrival(RequestKind::Decide, B), commit, commit]);
    world.cluster.story.tell(format_args!(
        "the network cuts the coordinator and B's leader off, so no majority gets that entry"
    ));
    take(world, &[Step::Elect(B)]);
    end_orphan(world);
}

/// Lets A ask B for the outcome, and withdraw.
fn end_orphan(world: &mut World) {
    let resolve = Step::Resolve(A, ATTEMPT);
    take(
        world,
        &[
            resolve,
            arrival(RequestKind::Outcome, B),
            Step::Apply(B),
            resolve,
            arrival(RequestKind::Withdraw, A),
            Step::Apply(A),
        ],
    );
}

fn arrival(kind: RequestKind, range: RangeId) -> Step {
    Step::Arrive(RequestId { kind, attempt: ATTEMPT, range })
}

fn take(world: &mut World, steps: &[Step]) {
    for step in steps {
        world.take(*step).unwrap_or_else(|| panic!("{step:?} is not possible"));
    }
}
