//! Checks with random operations that the recorded usage of quotas matches the tree.
#![allow(clippy::unwrap_used)]

use api::{ReadTier, StateChanges};
use proptest::prelude::*;

use super::{LIMITS, STATS, count_subtree, znode};
use crate::{
    replicated_state::{Effects, ReplicatedState},
    testing::MemoryState,
    transaction::{Transaction, TransactionKind, tests::OPEN_ACL},
    wire::request::{CreateForm, ZnodeChange},
};

/// Paths with quotas, one of them below another.
const QUOTA_PATHS: [&str; 3] = ["/a", "/a/b", "/c"];
const PATHS: [&str; 9] =
    ["/a", "/a/b", "/a/b/c", "/a/b/d", "/a/x", "/c", "/c/d", "/d", "/zookeeper/quota/a/b"];
const DATA: [Option<&[u8]>; 4] = [None, Some(b""), Some(b"1"), Some(b"four")];

#[derive(Clone, Debug)]
enum Drawn {
    Change {
        kind: u8,
        path: usize,
        data: usize,
    },
    /// Creates or deletes the znodes of a quota.
    Quota {
        index: usize,
        made: bool,
    },
    Multi(Vec<(u8, usize, usize)>),
    /// Closes the session and creates another.
    Close,
}

fn drawn() -> impl Strategy<Value = Drawn> {
    let change = || (0u8..4, 0..PATHS.len(), 0..DATA.len());
    prop_oneof![
        6 => change().prop_map(|(kind, path, data)| Drawn::Change { kind, path, data }),
        3 => prop::collection::vec(change(), 0..5).prop_map(Drawn::Multi),
        2 => (0..QUOTA_PATHS.len(), prop::bool::weighted(0.7)).prop_map(|(index, made)| Drawn::Quota { index, made }),
        1 => Just(Drawn::Close),
    ]
}

fn change_of((kind, path, data): (u8, usize, usize)) -> ZnodeChange<'static> {
    let (path, data) = (PATHS[path], DATA[data]);
    match kind {
        0 | 1 => ZnodeChange::Create {
            path,
            data,
            acl: vec![OPEN_ACL],
            mode: i32::from(kind),
            form: CreateForm::Plain,
        },
        2 => ZnodeChange::Delete { path, version: -1 },
        _ => ZnodeChange::SetData { path, data, version: -1 },
    }
}

struct TestReplica {
    replica: ReplicatedState,
    state: MemoryState,
    session: i64,
}

impl TestReplica {
    fn apply(&mut self, transaction_kind: TransactionKind<'_>) {
        let entry =
            Transaction { enforces_quotas: true, ..Transaction::plain(1, self.session, transaction_kind) };
        let mut effects = Effects::default();
        let mut changes = StateChanges::new();
        self.replica.apply(&entry, &mut effects).unwrap();
        self.replica.finish_batch(&mut changes);
        self.state.write(&mut changes);
        self.session = effects.opened.unwrap_or(self.session);
    }

    fn open(&mut self) {
        self.apply(TransactionKind::CreateSession { timeout_ms: 4000, password: [0; 16] });
    }

    fn quota(&mut self, quota_path: &str, made: bool) {
        let paths =
            [format!("/zookeeper/quota{quota_path}"), znode(quota_path, LIMITS), znode(quota_path, STATS)];
        let limits = Some(&b"count=1,bytes=2=;byteHardLimit=9;countHardLimit=3"[..]);
        for path in &paths {
            let (data, acl) = (limits.filter(|_| path.ends_with(LIMITS)), vec![OPEN_ACL]);
            let change = if made {
                ZnodeChange::Create { path, data, acl, mode: 0, form: CreateForm::Plain }
            } else {
                ZnodeChange::Delete { path, version: -1 }
            };
            self.apply(TransactionKind::Change(change));
        }
    }

    /// Checks the index of quotas, and the recorded usage of the deepest quotas. The usage of other quotas is not
    /// exact: a new quota also counts the znodes of deeper quotas, but does not follow later changes of those znodes.
    fn check(&mut self) {
        let restored = ReplicatedState::restore(self.state.handle(), 1 << 20).unwrap();
        assert_eq!(
            self.replica.tree.quotas.limited.keys().collect::<Vec<_>>(),
            restored.tree.quotas.limited.keys().collect::<Vec<_>>(),
        );
        let tree = &mut self.replica.tree;
        tree.set_read_tier(ReadTier::Disk);
        for quota_path in ["/a/b", "/c"] {
            let limits = tree.find(&znode(quota_path, LIMITS)).unwrap();
            let stats = tree.find(&znode(quota_path, STATS)).unwrap();
            if let (Some(_), Some(stats)) = (limits, stats) {
                let expected = count_subtree(tree, quota_path).unwrap();
                assert_eq!(
                    String::from_utf8_lossy(tree.node(stats).data.as_ref().unwrap()),
                    expected,
                    "{quota_path}"
                );
            }
        }
        tree.set_read_tier(ReadTier::Memory);
    }
}

proptest! {
    #[test]
    #[ignore = "cargo xtask test --more"]
    fn the_recorded_usage_matches_the_tree(drawn in prop::collection::vec(drawn(), 1..60), has_large_cache: bool) {
        let state = MemoryState::default().cold();
        let replica = ReplicatedState::new(state.handle(), if has_large_cache { 1 << 20 } else { 0 });
        let mut test_replica = TestReplica { replica, state, session: 0 };
        test_replica.open();
        for quota_path in QUOTA_PATHS {
            test_replica.quota(quota_path, true);
        }
        for drawn in drawn {
            match drawn {
                Drawn::Change { kind, path, data } => test_replica.apply(TransactionKind::Change(change_of((kind, path, data)))),
                Drawn::Multi(changes) => {
                    test_replica.apply(TransactionKind::Multi(changes.into_iter().map(change_of).collect()));
                }
                Drawn::Quota { index, made } => test_replica.quota(QUOTA_PATHS[index], made),
                Drawn::Close => {
                    test_replica.apply(TransactionKind::CloseSession);
                    test_replica.open();
                }
            }
            test_replica.check();
        }
    }
}
