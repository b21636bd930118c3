//! Compares the replicated state with a simple model: a map of whole paths, which is copied for every multi.
//!
//! Random transactions must give the same results and the same tree in both. After each transaction, a state restored
//! from the durable state must match the model too. The module `durable` tests the durable state itself.
#![allow(clippy::unwrap_used)]

mod durable;

use api::{ReadTier, StateChanges};
use proptest::prelude::*;

use super::*;
use crate::{
    auth::AuthId,
    testing::MemoryState,
    transaction::tests::OPEN_ACL,
    wire::{
        jute::JuteReader,
        reply::Stat,
        request::{Ace, CreateForm},
    },
    znode_tree::TreeSize,
};

#[derive(Clone, Debug, PartialEq, Eq)]
struct Plain {
    data: Option<Vec<u8>>,
    acl: Vec<Ace<'static>>,
    stat: Stat,
    created_children: i32,
}

/// Authentication id of a client that has sent credentials.
const PAT: AuthId<'static> = AuthId { scheme: "digest", id: "pat:hash" };
/// Access control lists that znodes get.
const LISTS: [&[Ace<'static>]; 4] = [
    &[OPEN_ACL],
    &[OPEN_ACL],
    &[Ace { perms: 1, ..OPEN_ACL }],
    &[Ace { perms: 31, scheme: "digest", id: "pat:hash" }, Ace { perms: 4, ..OPEN_ACL }],
];

#[derive(Clone, Debug)]
struct Model {
    zxid: i64,
    nodes: BTreeMap<String, Plain>,
    sessions: Vec<i64>,
}

impl Model {
    fn new() -> Model {
        let acl = vec![OPEN_ACL];
        let plain =
            || Plain { data: Some(vec![]), acl: acl.clone(), stat: Stat::default(), created_children: 0 };
        let nodes = ["", "/zookeeper", "/zookeeper/config", "/zookeeper/quota"];
        Model { zxid: 0, nodes: nodes.map(|path| (path.to_owned(), plain())).into(), sessions: Vec::new() }
    }

    fn children(&self, path: &str) -> Vec<String> {
        let names = self.nodes.keys().filter_map(|other| other.strip_prefix(path)?.strip_prefix('/'));
        names.filter(|rest| !rest.is_empty() && !rest.contains('/')).map(str::to_owned).collect()
    }

    fn stat(&self, path: &str) -> Option<Stat> {
        let node = self.nodes.get(path)?;
        let num_children = self.children(path).len() as i32;
        Some(Stat {
            num_children,
            ephemeral_owner: node.stat.ephemeral_owner.max(0),
            cversion: 2 * node.created_children - num_children,
            data_length: node.data.as_ref().map_or(0, |data| data.len() as i32),
            ..node.stat
        })
    }

    fn change(&mut self, entry: &Transaction<'_>, change: &ZnodeChange<'_>) -> Result<(), i32> {
        let Transaction { time_ms, session, .. } = *entry;
        let zxid = self.zxid;
        let check_access = |node: &Plain, perms| {
            let known = |grant: &Ace<'_>| grant.id == "anyone" || entry.ids.contains(&PAT);
            node.acl.iter().any(|grant| grant.perms & perms != 0 && known(grant)).then_some(()).ok_or(-102)
        };
        match change {
            ZnodeChange::Create { path, data, mode, acl, form } => {
                let owner = owner(*mode, *form, session)?;
                let parent = &path[..path.rfind('/').unwrap()];
                let parent_node = self.nodes.get(parent).ok_or(-101)?;
                check_access(parent_node, 4)?;
                let mut path = (*path).to_owned();
                if matches!(mode, 2 | 3 | 6) {
                    path = format!("{path}{:010}", parent_node.created_children);
                }
                if self.nodes.contains_key(&path) {
                    return Err(-110);
                }
                if parent_node.stat.ephemeral_owner > 0 {
                    return Err(-108);
                }
                let parent_node = self.nodes.get_mut(parent).unwrap();
                parent_node.created_children += 1;
                parent_node.stat.pzxid = zxid;
                let stat = Stat {
                    czxid: zxid,
                    mzxid: zxid,
                    pzxid: zxid,
                    ctime: time_ms,
                    mtime: time_ms,
                    ephemeral_owner: owner,
                    ..Stat::default()
                };
                let data = data.map(<[u8]>::to_vec);
                let acl = list(acl);
                self.nodes.insert(path, Plain { data, acl, stat, created_children: 0 });
            }
            ZnodeChange::Delete { path, version } => {
                check_access(self.nodes.get(&path[..path.rfind('/').unwrap()]).ok_or(-101)?, 8)?;
                let node = self.nodes.get(*path).ok_or(-101)?;
                if *version != -1 && *version != node.stat.version {
                    return Err(-103);
                }
                if !self.children(path).is_empty() {
                    return Err(-111);
                }
                self.delete(path);
            }
            ZnodeChange::SetData { path, data, version } => {
                let node = self.nodes.get_mut(*path).ok_or(-101)?;
                check_access(node, 2)?;
                if *version != -1 && *version != node.stat.version {
                    return Err(-103);
                }
                node.data = data.map(<[u8]>::to_vec);
                node.stat.version += 1;
                node.stat.mzxid = zxid;
                node.stat.mtime = time_ms;
            }
            ZnodeChange::SetAcl { path, acl, version } => {
                let node = self.nodes.get_mut(*path).ok_or(-101)?;
                check_access(node, 16)?;
                if *version != -1 && *version != node.stat.aversion {
                    return Err(-103);
                }
                node.acl = list(acl);
                node.stat.aversion += 1;
            }
            ZnodeChange::Check { path, version } => {
                let node = self.nodes.get(*path).ok_or(-101)?;
                check_access(node, 1)?;
                if *version != -1 && *version != node.stat.version {
                    return Err(-103);
                }
            }
        }
        Ok(())
    }

    /// Returns true if the server may delete the znode because it has expired.
    fn is_expired(&self, path: &str, time_ms: i64) -> bool {
        let node = &self.nodes[path];
        let is_expired = match node.stat.ephemeral_owner {
            i64::MIN => node.created_children > 0,
            // The tests use only this time to live.
            owner if owner == TTL_OWNER => time_ms - node.stat.mtime > TTL_MS,
            _ => false,
        };
        is_expired && self.children(path).is_empty()
    }

    fn delete(&mut self, path: &str) {
        self.nodes.remove(path);
        self.nodes.get_mut(&path[..path.rfind('/').unwrap()]).unwrap().stat.pzxid = self.zxid;
    }

    /// Applies an entry to the model. Returns the error code in the response's header, and for a failed multi also the
    /// error code of each operation.
    fn apply(&mut self, entry: &Transaction<'_>) -> (i32, Vec<i32>) {
        if !matches!(
            entry.transaction_kind,
            TransactionKind::CreateSession { .. } | TransactionKind::DeleteExpired(_)
        ) && !self.sessions.contains(&entry.session)
        {
            return (-112, vec![]);
        }
        if matches!(entry.transaction_kind, TransactionKind::ReattachSession { .. }) {
            return (0, vec![]);
        }
        self.zxid += 1;
        match &entry.transaction_kind {
            TransactionKind::CreateSession { .. } => (0, vec![]),
            TransactionKind::CloseSession => {
                self.sessions.retain(|session| *session != entry.session);
                let of = |node: &Plain| node.stat.ephemeral_owner == entry.session;
                let paths: Vec<_> =
                    self.nodes.iter().filter(|(_, node)| of(node)).map(|(path, _)| path.clone()).collect();
                paths.iter().for_each(|path| self.delete(path));
                (0, vec![])
            }
            TransactionKind::Change(change) => (self.change(entry, change).err().unwrap_or(0), vec![]),
            TransactionKind::Multi(changes) => {
                let mut next = self.clone();
                let mut failed = None;
                for (index, change) in changes.iter().enumerate() {
                    if let Err(code) = next.change(entry, change) {
                        failed = Some((index, code));
                        break;
                    }
                }
                let Some((at, code)) = failed else {
                    *self = next;
                    return (0, vec![]);
                };
                let errors = (0..changes.len()).map(|index| match index.cmp(&at) {
                    std::cmp::Ordering::Less => 0,
                    std::cmp::Ordering::Equal => code,
                    std::cmp::Ordering::Greater => -2,
                });
                (0, errors.collect())
            }
            TransactionKind::DeleteExpired(path) => {
                let error = match self.nodes.contains_key(*path) {
                    false => -101,
                    true if !self.is_expired(path, entry.time_ms) => -103,
                    true => 0,
                };
                if error == 0 {
                    self.delete(path);
                }
                (error, vec![])
            }
            TransactionKind::Error(code) => (code.number(), vec![]),
            TransactionKind::ReattachSession { .. } => unreachable!("handled above"),
            TransactionKind::JumpAhead { .. } => unreachable!("`testing::jumps` tests it"),
        }
    }
}

/// The time to live that znodes get.
const TTL_MS: i64 = 5;
/// The `ephemeralOwner` that encodes [`TTL_MS`].
const TTL_OWNER: i64 = -0x00ff_ffff_ffff_fffb;

/// Returns the owner field of a new znode.
fn owner(mode: i32, form: CreateForm, session: i64) -> Result<i64, i32> {
    match form {
        CreateForm::Ttl(TTL_MS) if mode == 5 || mode == 6 => Ok(TTL_OWNER),
        CreateForm::Container if mode < 5 => Ok(i64::MIN),
        CreateForm::Plain | CreateForm::WithStat if mode < 5 => Ok(if mode & 1 != 0 { session } else { 0 }),
        _ => Err(-8),
    }
}

/// Returns the entry of [`LISTS`] that equals `acl`.
fn list(acl: &[Ace<'_>]) -> Vec<Ace<'static>> {
    LISTS.iter().find(|list| ***list == *acl).unwrap().to_vec()
}

/// Returns the error code in the header of a result. For a failed multi, also returns the error code of each operation.
fn errors_of(result: &[u8], multi: bool) -> (i32, Vec<i32>) {
    let mut input = JuteReader::new(result);
    input.i64().unwrap();
    let error = input.i32().unwrap();
    let mut errors = Vec::new();
    if multi && error == 0 {
        while let (-1, false, error) = (input.i32().unwrap(), input.bool().unwrap(), input.i32().unwrap()) {
            assert_eq!(input.i32().unwrap(), error);
            errors.push(error);
        }
    }
    (error, errors)
}

fn compare(replica: &mut ReplicatedState, model: &Model) {
    assert_eq!(replica.zxid, model.zxid);
    assert_eq!(replica.sessions.keys().copied().collect::<Vec<_>>(), model.sessions);
    let tree = &mut replica.tree;
    let bytes = model.nodes.iter().map(|(path, plain)| path.len() + plain.data.as_ref().map_or(0, Vec::len));
    let size = TreeSize { znodes: model.nodes.len() as u64, bytes: bytes.sum::<usize>() as u64 };
    assert_eq!(tree.size(), size);
    tree.set_read_tier(ReadTier::Disk);
    for (path, plain) in &model.nodes {
        if path.starts_with("/zookeeper/") {
            continue;
        }
        let slot_index = tree.find(path).unwrap().unwrap();
        let node = tree.node(slot_index);
        assert_eq!(node.data.as_deref(), plain.data.as_deref(), "{path}");
        assert_eq!(node.acl().entries().collect::<Vec<_>>(), plain.acl, "{path}");
        assert_eq!(Some(node.stat()), model.stat(path), "{path}");
        let below = model.nodes.keys().filter(|other| other.starts_with(&format!("{path}/"))).count();
        assert_eq!(tree.begin_count(slot_index).unwrap().take().unwrap().znodes as usize, below, "{path}");
        assert_eq!(
            tree.children(slot_index).unwrap().iter().map(|name| &**name).collect::<Vec<_>>(),
            model.children(path)
        );
        tree.trim(Some(slot_index));
    }
    for path in ["/nowhere", "/a/", "//", "a", "/a//b", "/a\0b"] {
        assert_eq!(tree.find(path), Ok(None), "{path}");
    }
    tree.set_read_tier(ReadTier::Memory);
    let ephemerals = model.nodes.values().filter(|node| node.stat.ephemeral_owner > 0);
    assert_eq!(tree.ephemeral_len(), ephemerals.count());
}

/// A randomly drawn operation. There are few different paths and sessions, so that operations often meet the same
/// znode.
#[derive(Clone, Debug)]
enum Drawn {
    Open,
    Close,
    One(DrawnChange),
    Multi(Vec<DrawnChange>),
    Reap(String),
    Refuse,
    Return,
}

#[derive(Clone, Debug)]
struct DrawnChange {
    kind: u8,
    path: String,
    data: Option<Vec<u8>>,
    mode: i32,
    acl: usize,
    form: CreateForm,
    version: i32,
}

fn drawn_path() -> impl Strategy<Value = String> {
    prop::collection::vec(prop::sample::select(vec!["a", "a", "a", "b", "b", "b", "a-b", "é"]), 1..4)
        .prop_map(|names| names.iter().fold(String::new(), |path, name| format!("{path}/{name}")))
}

fn drawn_change() -> impl Strategy<Value = DrawnChange> {
    let data = prop::option::of(prop::collection::vec(any::<u8>(), 0..4));
    let version = prop::sample::select(vec![-1, -1, -1, 0, 1]);
    // Mostly modes that fit the create request, and sometimes any combination.
    let modes = prop_oneof![
        6 => (0..4i32, prop::sample::select(vec![CreateForm::Plain, CreateForm::WithStat])),
        2 => Just((4, CreateForm::Container)),
        2 => (5..7i32, Just(CreateForm::Ttl(TTL_MS))),
        1 => (0..8i32, prop::sample::select(vec![CreateForm::Plain, CreateForm::Container, CreateForm::Ttl(TTL_MS), CreateForm::Ttl(0)])),
    ];
    let drawn = (0u8..8, drawn_path(), data, modes, 0..LISTS.len(), version);
    drawn.prop_map(|(kind, path, data, (mode, form), acl, version)| DrawnChange {
        kind,
        path,
        data,
        mode,
        form,
        acl,
        version,
    })
}

/// Draws the index of a session, whether the client has the credentials of `PAT`, and the operation.
fn drawn() -> impl Strategy<Value = (u8, bool, Drawn)> {
    let operation = prop_oneof![
        1 => Just(Drawn::Open),
        1 => Just(Drawn::Close),
        12 => drawn_change().prop_map(Drawn::One),
        5 => prop::collection::vec(drawn_change(), 0..6).prop_map(Drawn::Multi),
        2 => drawn_path().prop_map(Drawn::Reap),
        1 => Just(Drawn::Refuse),
        1 => Just(Drawn::Return),
    ];
    (0u8..4, any::<bool>(), operation)
}

fn change_of(drawn: &DrawnChange) -> ZnodeChange<'_> {
    let (path, version) = (&*drawn.path, drawn.version);
    let data = drawn.data.as_deref();
    match drawn.kind {
        0..=3 => {
            let acl = LISTS[drawn.acl].to_vec();
            ZnodeChange::Create { path, data, acl, mode: drawn.mode, form: drawn.form }
        }
        4 => ZnodeChange::SetData { path, data, version },
        5 => ZnodeChange::Check { path, version },
        _ => ZnodeChange::Delete { path, version },
    }
}

/// Returns a setACL with the drawn parameters. Only single changes use this function, because a multi cannot contain
/// setACL.
fn set_acl_of(drawn: &DrawnChange) -> ZnodeChange<'_> {
    ZnodeChange::SetAcl { path: &drawn.path, acl: LISTS[drawn.acl].to_vec(), version: drawn.version }
}

/// Applies a log entry and writes its changes to the durable state.
fn apply<'a>(
    replica: &mut ReplicatedState,
    state: &MemoryState,
    entry: &'a Transaction<'a>,
) -> (Vec<u8>, Effects<'a>) {
    let (mut effects, mut changes) = (Effects::default(), StateChanges::new());
    let result = replica.apply(entry, &mut effects).unwrap();
    replica.finish_batch(&mut changes);
    state.write(&mut changes);
    (result, effects)
}

/// Cache limit that is large enough for all znodes.
const LARGE_CACHE: usize = 1 << 20;
/// Cache limits for all znodes, for a few znodes, and for none.
const CACHES: [usize; 3] = [LARGE_CACHE, 2 << 10, 0];

fn restored(state: &MemoryState) -> ReplicatedState {
    ReplicatedState::restore(state.handle(), LARGE_CACHE).unwrap()
}

/// Applies the drawn operations to a replica and to the model. After each operation, the durable state must equal a
/// full dump of the replica, and a replica restored from the durable state must match the model. Before operation
/// number `cut`, a second replica is restored from the durable state. The second replica must give the same results for
/// all later operations.
fn run(drawn: &[(u8, bool, Drawn)], cut: usize, cache_bytes: usize) {
    let (state, mut follower_state) = (MemoryState::default().cold(), MemoryState::default());
    let (mut replica, mut model) = (ReplicatedState::new(state.handle(), cache_bytes), Model::new());
    let mut opened: Vec<i64> = Vec::new();
    let mut passwords: BTreeMap<i64, [u8; 16]> = BTreeMap::new();
    let mut follower: Option<ReplicatedState> = None;
    for (step, (session_index, is_pat, drawn)) in drawn.iter().enumerate() {
        if step == cut {
            follower_state = state.clone();
            follower = Some(ReplicatedState::restore(follower_state.handle(), cache_bytes).unwrap());
        }
        let session = opened.get(usize::from(*session_index)).copied().unwrap_or(1);
        let transaction_kind = match drawn {
            Drawn::Open => TransactionKind::CreateSession { timeout_ms: 4000, password: [step as u8; 16] },
            Drawn::Close => TransactionKind::CloseSession,
            Drawn::One(change) if change.kind == 7 => TransactionKind::Change(set_acl_of(change)),
            Drawn::One(change) => TransactionKind::Change(change_of(change)),
            Drawn::Multi(changes) => TransactionKind::Multi(changes.iter().map(change_of).collect()),
            Drawn::Reap(path) => TransactionKind::DeleteExpired(path),
            Drawn::Refuse => TransactionKind::Error(ErrorCode::MARSHALLING_ERROR),
            // In this test the connections of sessions are unknown, and each password depends on the step that created
            // the session.
            Drawn::Return => TransactionKind::ReattachSession {
                timeout_ms: 9000,
                password: passwords.get(&session).copied().unwrap_or_default(),
                last_zxid: 0,
            },
        };
        let ids = if *is_pat { vec![PAT] } else { vec![] };
        let bytes =
            Transaction { ids, ..Transaction::plain(1000 + step as i64, session, transaction_kind) }.encode();
        let entry = Transaction::decode(&bytes).unwrap();
        let (result, effects) = apply(&mut replica, &state, &entry);
        if let Some(follower) = &mut follower {
            let follower_result = apply(follower, &follower_state, &entry);
            assert_eq!((&follower_result.0, &follower_result.1), (&result, &effects));
            assert_eq!(follower_state, state);
        }
        let expected = model.apply(&entry);
        let failed_multi =
            matches!(entry.transaction_kind, TransactionKind::Multi(_)) && !expected.1.is_empty();
        assert_eq!(errors_of(&result, failed_multi), expected);
        if expected.0 != 0 || failed_multi {
            assert_eq!(
                effects.tree_effects,
                TreeEffects::default(),
                "a failed transaction triggers no events"
            );
        }
        if let Some(id) = effects.opened {
            opened.push(id);
            passwords.insert(id, [step as u8; 16]);
            model.sessions.push(id);
        }
        compare(&mut replica, &model);
        assert_eq!(durable::full_dump(&mut replica), state);
        let time_ms = 1000 + step as i64;
        let expired: Vec<_> =
            model.nodes.keys().filter(|path| model.is_expired(path, time_ms)).cloned().collect();
        let mut restored = restored(&state);
        for replica in [&mut replica, &mut restored] {
            let found = replica.tree.find_expired(
                runtime::Clock::simulated(time_ms as u64 * 1000).expiry(),
                "",
                1000,
            );
            let mut paths = [found.paths, found.not_in_memory].concat();
            paths.retain(|path| {
                replica.tree.set_read_tier(ReadTier::Disk);
                replica.tree.is_expired(path, time_ms)
            });
            replica.tree.set_read_tier(ReadTier::Memory);
            paths.sort();
            assert_eq!((&paths, found.last), (&expired, None));
        }
        compare(&mut restored, &model);
        assert_eq!((&restored.sessions, restored.last_session), (&replica.sessions, replica.last_session));
    }
}

proptest! {
    #[test]
    #[ignore = "cargo xtask test --more"]
    fn the_replicated_state_matches_the_model(drawn in prop::collection::vec(drawn(), 1..80), cut in 0usize..80, cache in 0..CACHES.len()) {
        let mut with_session = vec![(0, false, Drawn::Open)];
        with_session.extend(drawn);
        run(&with_session, cut, CACHES[cache]);
    }
}
