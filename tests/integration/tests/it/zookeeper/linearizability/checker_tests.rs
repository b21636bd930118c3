//! Tests both checkers, with correct histories and with histories that contain one error.

use super::{
    checker::{Summary, check, check_cluster},
    client::SHORT,
    history::{ObservedStat, ObservedZnode, Op, OpKind, OpOutcome, ZnodeChange},
    porcupine_checker::{Found, search},
};

/// The session that writes.
const SESSION: i64 = 7;
/// The session that reads.
const READER: i64 = 8;

/// A history in which each request begins after the previous one has ended.
#[derive(Default)]
struct History(Vec<Op>);

impl History {
    fn op(mut self, op_kind: OpKind, answer: OpOutcome) -> History {
        let began_us = self.0.len() as u64 * 10;
        let session = if matches!(op_kind, OpKind::Read(_) | OpKind::List(_)) { READER } else { SESSION };
        self.0.push(Op { session, began_us, ended_us: began_us + 5, op_kind, answer });
        self
    }

    fn write(self, zxid: i64, changes: &[(ZnodeChange, ObservedZnode)]) -> History {
        let saw = changes.iter().map(|(change, sight)| (change.path().to_owned(), *sight)).collect();
        let changes = changes.iter().map(|(change, _)| change.clone()).collect();
        self.op(OpKind::Write(changes), OpOutcome::Done { zxid, saw })
    }

    fn unknown(self, changes: &[ZnodeChange]) -> History {
        self.op(OpKind::Write(changes.to_vec()), OpOutcome::Unknown)
    }

    fn read(self, zxid: i64, path: &str, observed_znode: ObservedZnode) -> History {
        let saw = vec![(path.to_owned(), observed_znode)];
        self.op(OpKind::Read(path.to_owned()), OpOutcome::Done { zxid, saw })
    }

    fn list(self, zxid: i64, parent: &str, names: &[&str]) -> History {
        let saw = names.iter().map(|name| (format!("{parent}/{name}"), ObservedZnode::Named)).collect();
        self.op(OpKind::List(parent.to_owned()), OpOutcome::Done { zxid, saw })
    }

    /// Adds the creation of the sequential znode `name` in `/q` at `zxid`.
    fn sequential(mut self, zxid: i64, name: &str) -> History {
        let change = ZnodeChange::Create {
            path: "/q/s-".into(),
            value: zxid as u64,
            ephemeral: false,
            sequential: true,
        };
        let saw = vec![(format!("/q/{name}"), there(zxid, zxid, 0, 0, zxid as u64))];
        self = self.op(OpKind::Write(vec![change]), OpOutcome::Done { zxid, saw });
        self
    }

    /// Makes the last request concurrent with all earlier ones.
    fn concurrent(mut self) -> History {
        self.0.last_mut().unwrap().began_us = 0;
        self
    }

    fn checked(&self) -> Result<Summary, String> {
        check(&self.0)
    }

    /// Checks this history with the search of `porcupine_checker.rs`, with `/a` as a short-lived znode.
    fn searched(&self) -> Found {
        let short = |path: &mut String| *path = format!("{SHORT}0");
        let mut ops = self.0.clone();
        for op in &mut ops {
            match &mut op.op_kind {
                OpKind::Read(path) => short(path),
                OpKind::Write(changes) => changes.iter_mut().for_each(|change| match change {
                    ZnodeChange::Create { path, .. }
                    | ZnodeChange::Set { path, .. }
                    | ZnodeChange::Delete { path } => short(path),
                }),
                _ => {}
            }
        }
        search(&ops)
    }

    fn must_fail(&self, reason: &str) {
        let error = self.checked().unwrap_err();
        assert!(error.contains(reason), "{error}");
    }
}

fn there(czxid: i64, mzxid: i64, version: i32, owner: i64, value: u64) -> ObservedZnode {
    ObservedZnode::There(ObservedStat { czxid, mzxid, version, owner, value })
}

fn create(value: u64) -> ZnodeChange {
    ZnodeChange::Create { path: "/a".into(), value, ephemeral: false, sequential: false }
}

fn ephemeral(value: u64) -> ZnodeChange {
    ZnodeChange::Create { path: "/a".into(), value, ephemeral: true, sequential: false }
}

fn set(value: u64) -> ZnodeChange {
    ZnodeChange::Set { path: "/a".into(), value, version: None }
}

fn delete() -> ZnodeChange {
    ZnodeChange::Delete { path: "/a".into() }
}

/// Returns a history that creates `/a` with the value 1 at zxid 1, and sets it to 2 at zxid 2.
fn begun() -> History {
    History::default()
        .write(1, &[(create(1), there(1, 1, 0, 0, 1))])
        .write(2, &[(set(2), there(1, 2, 1, 0, 2))])
}

#[test]
fn a_correct_history_is_accepted() {
    let history = begun()
        .read(2, "/a", there(1, 2, 1, 0, 2))
        .write(3, &[(delete(), ObservedZnode::Absent)])
        .read(3, "/a", ObservedZnode::Absent)
        .write(4, &[(create(3), there(4, 4, 0, 0, 3))])
        .read(9, "/a", there(4, 4, 0, 0, 3));
    let summary = history.checked().unwrap();
    assert_eq!((summary.acknowledged, summary.unknown), (7, 0));
}

#[test]
fn a_stale_read_is_found() {
    begun().read(2, "/a", there(1, 1, 0, 0, 1)).must_fail("a stale read, or a lost write");
    // The zxid of the response is old as well, but the write was acknowledged before the read began.
    begun().read(1, "/a", there(1, 1, 0, 0, 1)).must_fail("was acknowledged before");
    // A read that is concurrent with the write may show the state before the write.
    assert!(begun().read(1, "/a", there(1, 1, 0, 0, 1)).concurrent().checked().is_ok());
}

#[test]
fn a_lost_write_is_found() {
    begun().read(3, "/a", ObservedZnode::Absent).must_fail("nothing deleted it");
    begun()
        .write(3, &[(set(3), there(1, 3, 2, 0, 3))])
        .read(4, "/a", there(1, 2, 1, 0, 2))
        .must_fail("a stale read, or a lost write");
    // The last read shows a write at zxid 4, which the read at zxid 5 should have shown.
    begun()
        .read(5, "/a", there(1, 2, 1, 0, 2))
        .unknown(&[set(3)])
        .read(6, "/a", there(1, 4, 2, 0, 3))
        .must_fail("took effect at 4");
}

#[test]
fn two_writes_with_the_same_zxid_are_found() {
    begun().write(2, &[(set(3), there(1, 2, 2, 0, 3))]).must_fail("acknowledged before");
    begun()
        .write(2, &[(set(3), there(1, 2, 2, 0, 3))])
        .concurrent()
        .must_fail("two writes have the same zxid");
}

#[test]
fn a_version_gap_is_found() {
    begun().write(3, &[(set(3), there(1, 3, 3, 0, 3))]).must_fail("a version gap");
    begun().write(3, &[(set(3), there(1, 3, 1, 0, 3))]).must_fail("a version did not increase");
    let missing = begun().unknown(&[set(9)]).write(4, &[(set(3), there(1, 4, 3, 0, 3))]);
    assert_eq!(missing.checked().unwrap().appeared, 1);
    missing.write(5, &[(set(4), there(1, 5, 5, 0, 4))]).must_fail("a version gap");
    let conditional = ZnodeChange::Set { path: "/a".into(), value: 3, version: Some(0) };
    begun().write(3, &[(conditional, there(1, 3, 2, 0, 3))]).must_fail("does not match the request");
}

#[test]
fn an_unknown_write_takes_effect_once_or_never() {
    let unknown = begun().unknown(&[set(3)]);
    assert!(begun().unknown(&[set(3)]).read(2, "/a", there(1, 2, 1, 0, 2)).checked().is_ok());
    let once = unknown.read(3, "/a", there(1, 3, 2, 0, 3));
    assert_eq!(once.checked().unwrap().appeared, 1);
    once.write(4, &[(set(4), there(1, 4, 3, 0, 4))])
        .read(5, "/a", there(1, 5, 4, 0, 3))
        .must_fail("took effect twice");
    // The write is missing after the restart of the server, but takes effect later.
    begun()
        .unknown(&[set(3)])
        .read(2, "/a", there(1, 2, 1, 0, 2))
        .read(4, "/a", there(1, 4, 2, 0, 3))
        .must_fail("took effect at 4, not in 2..=2");
    let deleted = begun().unknown(&[delete()]);
    assert!(deleted.read(3, "/a", ObservedZnode::Absent).checked().is_ok());
}

#[test]
fn values_of_no_write_or_of_a_rejected_one_are_found() {
    begun().read(2, "/a", there(1, 2, 1, 0, 77)).must_fail("no request wrote");
    begun()
        .op(OpKind::Write(vec![set(3)]), OpOutcome::Refused { zxid: 3, error: -103 })
        .read(4, "/a", there(1, 3, 2, 0, 3))
        .must_fail("cannot have written");
}

#[test]
fn an_incomplete_multi_is_found() {
    let other = || ZnodeChange::Create { path: "/b".into(), value: 8, ephemeral: false, sequential: false };
    let both = || begun().write(3, &[(other(), there(3, 3, 0, 0, 8))]);
    let set_b = ZnodeChange::Set { path: "/b".into(), value: 9, version: None };
    let half = both().unknown(&[set(3), set_b.clone()]).read(4, "/a", there(1, 4, 2, 0, 3));
    half.read(4, "/b", there(3, 3, 0, 0, 8)).must_fail("only a part of the multi");
    let whole = both().unknown(&[set(3), set_b]).read(4, "/a", there(1, 4, 2, 0, 3));
    assert!(whole.read(4, "/b", there(3, 4, 1, 0, 9)).checked().is_ok());
}

#[test]
fn sequential_names_that_do_not_increase_are_found() {
    let two = || History::default().sequential(1, "s-0000000000").sequential(2, "s-0000000001");
    assert!(two().list(2, "/q", &["s-0000000000", "s-0000000001"]).checked().is_ok());
    two().sequential(3, "s-0000000001").must_fail("has no higher number than");
    two().sequential(3, "s-0000000000").must_fail("has no higher number than");
    two().list(2, "/q", &["s-0000000000"]).must_fail("nothing deleted it");
    two().list(2, "/q", &["s-0000000000", "s-0000000001", "s-0000000002"]).must_fail("no request created");
    let unknown = ZnodeChange::Create { path: "/q/s-".into(), value: 9, ephemeral: false, sequential: true };
    let listed = two().unknown(&[unknown]).list(3, "/q", &["s-0000000000", "s-0000000001", "s-0000000002"]);
    assert!(listed.checked().is_ok());
    listed.list(4, "/q", &["s-0000000000", "s-0000000001"]).must_fail("nothing deleted it");
}

#[test]
fn a_listed_ephemeral_znode_may_end_with_a_session_that_may_have_created_it() {
    let maybe =
        |ephemeral| ZnodeChange::Create { path: "/q/s-".into(), value: 9, ephemeral, sequential: true };
    let listed = |ephemeral| History::default().unknown(&[maybe(ephemeral)]).list(1, "/q", &["s-0000000000"]);
    listed(true).list(3, "/q", &[]).must_fail("nothing deleted it");
    let closed = |ephemeral| listed(ephemeral).op(OpKind::Close, OpOutcome::Done { zxid: 2, saw: vec![] });
    assert!(closed(true).list(3, "/q", &[]).checked().is_ok());
    closed(false).list(3, "/q", &[]).must_fail("nothing deleted it");
}

#[test]
fn an_ephemeral_znode_that_outlives_its_session_is_found() {
    let made = || History::default().write(1, &[(ephemeral(1), there(1, 1, 0, SESSION, 1))]);
    let closed = || made().op(OpKind::Close, OpOutcome::Done { zxid: 2, saw: vec![] });
    assert!(closed().read(2, "/a", ObservedZnode::Absent).checked().is_ok());
    closed().read(2, "/a", there(1, 1, 0, SESSION, 1)).must_fail("exists after its session was closed");
    let left = || made().op(OpKind::Abandon { timeout_us: 15 }, OpOutcome::Unknown);
    let expired = left().read(1, "/a", there(1, 1, 0, SESSION, 1)).op(OpKind::Expired, OpOutcome::Unknown);
    let expired_us = expired.0.last().unwrap().began_us;
    let mut remained = expired.read(2, "/a", there(1, 1, 0, SESSION, 1));
    remained.must_fail("exists after its session expired");
    // A client in a simulation reads at the very time at which it has recorded the end of the session.
    remained.0.last_mut().unwrap().began_us = expired_us;
    remained.must_fail("exists after its session expired");
    let gone = left().read(2, "/a", ObservedZnode::Absent);
    assert!(gone.checked().is_ok());
    gone.read(3, "/a", there(1, 1, 0, SESSION, 1)).must_fail("that was already deleted");
}

#[test]
fn an_ephemeral_znode_that_ends_before_its_session_is_found() {
    let made = || History::default().write(1, &[(ephemeral(1), there(1, 1, 0, SESSION, 1))]);
    made().read(2, "/a", ObservedZnode::Absent).must_fail("gone while its session exists");
    let left = made().op(OpKind::Abandon { timeout_us: 1_000 }, OpOutcome::Unknown);
    left.read(2, "/a", ObservedZnode::Absent).must_fail("gone while its session exists");
    let unowned = History::default().write(1, &[(ephemeral(1), there(1, 1, 0, 0, 1))]);
    unowned.must_fail("does not match the request");
}

#[test]
fn with_several_nodes_an_unknown_write_may_take_effect_late() {
    let late =
        begun().unknown(&[set(3)]).read(2, "/a", there(1, 2, 1, 0, 2)).read(4, "/a", there(1, 4, 2, 0, 3));
    assert!(late.checked().is_err() && check_cluster(&late.0).is_ok());
    let again = late.write(5, &[(set(4), there(1, 5, 3, 0, 4))]).read(6, "/a", there(1, 6, 4, 0, 3));
    assert!(check_cluster(&again.0).is_err());
}

#[test]
fn a_search_without_zxids_gives_the_same_results() {
    let sound = Found { sound: 1, ..Found::default() };
    let unsound = Found { unsound: vec![format!("{SHORT}0")], ..Found::default() };
    let refused = |error| OpOutcome::Refused { zxid: 9, error };
    let begun = || begun().read(2, "/a", there(1, 2, 1, 0, 2));
    for (history, expected) in [
        (begun(), &sound),
        (begun().unknown(&[set(3)]).read(4, "/a", there(1, 4, 2, 0, 3)), &sound),
        (begun().unknown(&[set(3)]).read(2, "/a", there(1, 2, 1, 0, 2)), &sound),
        (begun().op(OpKind::Write(vec![create(3)]), refused(-110)), &sound),
        (begun().read(2, "/a", there(1, 1, 0, 0, 1)), &unsound),
        (begun().read(3, "/a", ObservedZnode::Absent), &unsound),
        (begun().write(3, &[(set(3), there(1, 3, 3, 0, 3))]), &unsound),
        (begun().op(OpKind::Write(vec![set(3)]), refused(-101)), &unsound),
        (
            begun().op(OpKind::Write(vec![set(3)]), refused(-103)).read(4, "/a", there(1, 3, 2, 0, 3)),
            &unsound,
        ),
    ] {
        assert_eq!(history.searched(), *expected, "{:?}", history.0);
    }
}
