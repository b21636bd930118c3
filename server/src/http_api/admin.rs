//! Implements the admin commands of the HTTP API. Each command is a `POST` request. Only restorations have a body:
//! a part of the restored data.
//!
//! ```text
//! /settings/NAME/VALUE      sets a cluster-wide setting; `default` restores the default
//! /logging/NAME/VALUE       changes a setting of the log output of this node, until its next start
//! /leaders/move             hands over the Raft leadership of this node
//! /drain                    hands over the Raft leadership of this node and disconnects its clients
//! /encryption/rotate        encrypts the files of this node with a new data key
//! /nodes/ID/decommission    moves all data away from the node, and then removes it from the cluster
//! /nodes/ID/forget          removes the node from the cluster, unless this takes the last copy or majority of any data
//! /nodes/ID/forget/discard-rows    removes the node, even if rows or records are lost
//! /nodes/ID/forget/discard-groups  removes the node, even if Raft groups lose their majority; may follow `discard-rows`
//! /keyspaces/NAME/accept-loss      lets clients read the ranges whose rows were lost
//! /ranges/accept-loss              lets clients use the ranges of SQL that have lost most of their replicas
//! /groups/ID/skip-entry/INDEX      discards the entry before which the Raft group is halted
//! /tables/ID/check/TOKEN    compares the replicas of the table for a few seconds, from the token on
//! /sql/check                checks the rows, indexes and foreign keys of SQL on this node
//! /files/check/ID           lets all nodes check their files, unless they know the ID; returns their progress
//! /etcd/restore/ID/STEP     executes a step of the restoration of etcd's keys, and returns the number of the next one
//! /keyspaces/restore/NAME/ID       executes the step in the body, which restores a part of the keyspace NAME
//! ```
//!
//! If clients must log in, the commands need the permission ALTER on the cluster. The check of a table also needs
//! SELECT on this table, that of SQL on all its tables, and the restoration of etcd's keys MODIFY on all keys. That of
//! a keyspace needs the permissions with which a client of CQL would create and fill it. Otherwise anyone who can reach
//! this listener can run them, just as anyone who can reach the client protocols can drop every table. But a malicious
//! web page must not be able to send a command through the browser of an operator. Therefore a command needs the header
//! [`ADMIN_HEADER`], which pages of other websites may not send.
//! The crate `protocol-common` has the other rules against such pages.

use std::sync::Arc;

use api::Principal;
use bytes::Bytes;
use core_types::{Error, GroupId, NodeId, TableId, Token};
use etcd::RestoreStep;
use node::{AcceptedLosses, AdminCommand};
use postgresql::SqlChecker;
use runtime::Entropy;

use super::{cluster_status::ClusterStatus, responses::DONE};
use crate::{client_drain::ClientDrain, data_directory::key_rotation::KeyRotation};

/// Name of the HTTP header that every admin command must have.
pub(crate) const ADMIN_HEADER: &str = "x-holdfast-order";
/// Start of the paths for the restoration of etcd's keys.
pub(crate) const RESTORE_PATH: &str = "/etcd/restore/";
/// Start of the paths for the restoration of a keyspace.
pub(crate) const KEYSPACE_RESTORE_PATH: &str = "/keyspaces/restore/";

/// A command that an operator sends to a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum AdminRequest {
    /// A command that the replicated store executes, such as a change of a setting.
    Command(AdminCommand),
    /// Hands over the Raft leadership of the node and disconnects its clients.
    Drain,
    /// Encrypts the files of the node with a new data key.
    RotateDataKey,
    /// Changes a setting of the log output.
    SetLogging { name: String, value: String },
    /// Compares the replicas of a table for a few seconds, from this token on.
    CheckTable(TableId, Token),
    /// Checks the rows, indexes and foreign keys of SQL.
    CheckSql,
    /// Begins or watches the check of the files of all nodes that has this id.
    CheckFiles(u64),
    /// Executes a step of the restoration of etcd's keys.
    RestoreEtcd(RestoreStep),
    /// Executes an encoded step of the restoration with this id, which creates the keyspace `name`.
    RestoreKeyspace { name: String, id: u128, step: Bytes },
}

/// Parses a `POST` request. Returns `None` if the path is not an admin command.
pub(crate) fn parse_path(path: &str, body: &[u8]) -> Option<AdminRequest> {
    let parts: Vec<&str> = path.strip_prefix('/')?.split('/').collect();
    match parts[..] {
        ["drain"] => Some(AdminRequest::Drain),
        ["encryption", "rotate"] => Some(AdminRequest::RotateDataKey),
        ["tables", id, "check", first] => {
            Some(AdminRequest::CheckTable(TableId(id.parse().ok()?), first.parse().ok()?))
        }
        ["logging", name, value] => {
            Some(AdminRequest::SetLogging { name: name.to_owned(), value: value.to_owned() })
        }
        ["sql", "check"] => Some(AdminRequest::CheckSql),
        ["files", "check", id] => Some(AdminRequest::CheckFiles(id.parse().ok()?)),
        ["etcd", "restore", id, step] => {
            let (restoration, number) = (id.parse().ok()?, step.parse().ok()?);
            let part = Bytes::copy_from_slice(body);
            Some(AdminRequest::RestoreEtcd(RestoreStep { restoration, number, part }))
        }
        ["keyspaces", "restore", name, id] => {
            let (name, step) = (name.to_owned(), Bytes::copy_from_slice(body));
            Some(AdminRequest::RestoreKeyspace { name, id: id.parse().ok()?, step })
        }
        _ => parse_command(&parts).map(AdminRequest::Command),
    }
}

fn parse_command(parts: &[&str]) -> Option<AdminCommand> {
    let node = |id: &str| id.parse().ok().map(NodeId);
    let forget = |id, rows, groups| {
        Some(AdminCommand::Forget { node: node(id)?, accepted: AcceptedLosses { rows, groups } })
    };
    Some(match *parts {
        ["settings", name, value] if !value.is_empty() => AdminCommand::SetSetting {
            name: name.to_owned(),
            value: Some(value.to_owned()).filter(|value| value != "default"),
        },
        ["leaders", "move"] => AdminCommand::MoveLeaders,
        ["keyspaces", name, "accept-loss"] => AdminCommand::AcceptLoss(name.to_owned()),
        ["ranges", "accept-loss"] => AdminCommand::AcceptLostRanges(api::RangeStore::Sql),
        ["objects", "accept-loss"] => AdminCommand::AcceptLostRanges(api::RangeStore::Objects),
        ["groups", id, "skip-entry", index] => {
            AdminCommand::SkipEntry { group: GroupId(id.parse().ok()?), index: index.parse().ok()? }
        }
        ["nodes", ids, "decommission"] => {
            AdminCommand::Decommission(ids.split(',').map(node).collect::<Option<_>>()?)
        }
        ["nodes", id, "forget"] => forget(id, false, false)?,
        ["nodes", id, "forget", "discard-rows"] => forget(id, true, false)?,
        ["nodes", id, "forget", "discard-groups"] => forget(id, false, true)?,
        ["nodes", id, "forget", "discard-rows", "discard-groups"] => forget(id, true, true)?,
        _ => return None,
    })
}

impl AdminRequest {
    /// Runs the command for `principal`, and returns the body of the response.
    pub(crate) async fn execute(
        self,
        principal: &Principal,
        cluster_status: &ClusterStatus,
        clients: &ClientDrain,
        key_rotation: Option<&Arc<KeyRotation>>,
        sql_checker: Option<&SqlChecker>,
    ) -> Result<String, Error> {
        let done = |()| DONE.to_owned();
        match self {
            AdminRequest::Command(command) => cluster_status.execute(principal, command).await.map(done),
            AdminRequest::Drain => {
                // The clients are disconnected even if no other node can take over the leadership.
                let moving = cluster_status.execute(principal, AdminCommand::MoveLeaders);
                let moved = clients.end_service(moving).await;
                clients.end_connections();
                clients.wait_until_drained().await.and(moved).map(done)
            }
            AdminRequest::SetLogging { name, value } => crate::logging::change(&name, &value).map(done),
            AdminRequest::RotateDataKey => {
                let why = "this node was started without a master key, so its files are not encrypted";
                key_rotation.ok_or(Error::invalid(why))?.rotate().await.map(done)
            }
            AdminRequest::CheckTable(table, first) => {
                cluster_status.check_table(principal, table, first).await
            }
            AdminRequest::CheckSql => cluster_status.check_sql(principal, sql_checker).await,
            AdminRequest::CheckFiles(id) => cluster_status.check_files(principal, id).await,
            AdminRequest::RestoreEtcd(step) => {
                let next_step = etcd::restore(cluster_status.store(), principal, etcd::GROUP, step).await?;
                Ok(format!("{next_step}\n"))
            }
            AdminRequest::RestoreKeyspace { name, id, step } => {
                let (store, entropy) = (cluster_status.store(), Entropy::real());
                let outcome =
                    cql::execute_keyspace_step(store, principal, &entropy, (&name, id), &step).await?;
                Ok(format!("{}\n", outcome as u8))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_parsed_as_commands_or_rejected() {
        let set = |value: Option<&str>| AdminCommand::SetSetting {
            name: "a.b".to_owned(),
            value: value.map(str::to_owned),
        };
        let forget = |rows, groups| {
            Some(AdminCommand::Forget { node: NodeId(3), accepted: AcceptedLosses { rows, groups } })
        };
        for (path, command) in [
            ("/settings/a.b/5", Some(set(Some("5")))),
            ("/settings/a.b/default", Some(set(None))),
            ("/settings/a.b/", None),
            ("/leaders/move", Some(AdminCommand::MoveLeaders)),
            ("/nodes/3,5/decommission", Some(AdminCommand::Decommission(vec![NodeId(3), NodeId(5)]))),
            ("/nodes/3/forget", forget(false, false)),
            ("/nodes/3/forget/discard-rows", forget(true, false)),
            ("/nodes/3/forget/discard-groups", forget(false, true)),
            ("/nodes/3/forget/discard-rows/discard-groups", forget(true, true)),
            ("/groups/3/skip-entry/17", Some(AdminCommand::SkipEntry { group: GroupId(3), index: 17 })),
            ("/keyspaces/shop/accept-loss", Some(AdminCommand::AcceptLoss("shop".to_owned()))),
            ("/nodes/-3/forget", None),
            ("/nodes/3", None),
            ("", None),
        ] {
            assert_eq!(parse_path(path, &[]), command.map(AdminRequest::Command), "{path}");
        }
    }

    #[test]
    fn the_paths_of_drain_rotate_check_and_restore_are_parsed() {
        let parse = |path: &str| parse_path(path, b"part");
        assert_eq!(parse("/drain"), Some(AdminRequest::Drain));
        assert_eq!(parse("/encryption/rotate"), Some(AdminRequest::RotateDataKey));
        let check = |first| Some(AdminRequest::CheckTable(TableId(7), first));
        assert_eq!(parse("/tables/7/check/-5"), check(-5));
        assert_eq!(parse("/tables/7/check/-9223372036854775808"), check(Token::MIN));
        assert_eq!((parse("/tables/7/check"), parse("/tables/t/check/0")), (None, None));
        let step = RestoreStep { restoration: u64::MAX, number: 3, part: "part".into() };
        assert_eq!(parse(&format!("{RESTORE_PATH}{}/3", u64::MAX)), Some(AdminRequest::RestoreEtcd(step)));
        assert_eq!(parse("/etcd/restore/1"), None);
        let step = AdminRequest::RestoreKeyspace { name: "shop".to_owned(), id: 7, step: "part".into() };
        assert_eq!(parse(&format!("{KEYSPACE_RESTORE_PATH}shop/7")), Some(step));
    }
}
