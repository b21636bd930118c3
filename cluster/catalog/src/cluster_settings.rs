//! Defines the settings of the whole cluster. The catalog stores them, so that every node uses the same values.
//!
//! Settings for a single node are in that node's configuration file. The node that receives a change of a cluster-wide
//! setting checks the value before it proposes the change. When the change is applied, only the size is checked,
//! because nodes with different builds must come to the same result. So the catalog may contain a value that this build
//! does not accept. This build then uses the default.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use api::{Cluster, StateChanges};
use core_types::Error;

use crate::{
    durable_state,
    replica_sets::list_names,
    state::{CatalogState, check_name_length},
};

/// Maximum number of settings that differ from their defaults. Far fewer settings exist.
const MAX_SETTINGS: usize = 1024;

/// A setting whose value is a number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClusterSetting {
    pub name: &'static str,
    /// Value that applies if the setting is not set.
    pub default: u64,
    /// Lowest and highest allowed value.
    pub range: (u64, u64),
    /// Explanation of the setting for users.
    pub description: &'static str,
}

/// Maximum number of voters of each Raft group, except for the catalog, which has up to five.
const VOTERS: ClusterSetting = ClusterSetting {
    name: "groups.voters",
    default: 3,
    range: (1, 7),
    description: "maximum number of nodes that vote on each write, an odd number; a majority of them decides. \
                  All other nodes follow",
};

/// 1 if rows move to a new node automatically, otherwise 0.
const REBALANCE: ClusterSetting = ClusterSetting {
    name: "tables.rebalance",
    default: 1,
    range: (0, 1),
    description: "1: rows move to new nodes by themselves; 0: no move begins until a node leaves or ALTER KEYSPACE \
                  needs one",
};

/// Share of the time in which a node copies large tables, in percent.
const MOVE_PERCENT: ClusterSetting = ClusterSetting {
    name: "tables.move_percent",
    default: 50,
    range: (1, 100),
    description: "share of the time in which a node that gets rows copies them; it pauses for the rest. 100: no \
                  pauses, and several ranges at once",
};

/// Time for which a node must be down before other nodes take over its replicas, in seconds.
const REPLACE_AFTER: ClusterSetting = ClusterSetting {
    name: "replicas.replace_after_seconds",
    default: 600,
    range: (0, 30 * 86_400),
    description: "time for which a node must be down before others take over its votes, ranges, \
                  partitions and volumes; 0: never",
};

/// 1 if nodes remove the chunk files that the index of objects does not name, otherwise 0.
pub const SWEEPS: ClusterSetting = ClusterSetting {
    name: "objects.sweeps",
    default: 1,
    range: (0, 1),
    description: "1: nodes remove the chunks that the index of objects does not name; 0: they keep these, as they do \
                  after `holdfast repair accept-loss --objects`",
};

pub const CLUSTER_SETTINGS: &[ClusterSetting] = &[VOTERS, REPLACE_AFTER, REBALANCE, MOVE_PERCENT, SWEEPS];

/// Name of the only setting that is no number: see [`home_region`].
pub const HOME_REGION: &str = "cluster.home_region";

/// Returns the region that should have all leaders, if the operator has chosen one.
pub fn home_region(set: &BTreeMap<String, String>) -> Option<&str> {
    set.get(HOME_REGION).map(String::as_str)
}

impl ClusterSetting {
    /// Returns the value of this setting in `set`, or the default if the value is missing or not allowed.
    pub fn value_in(&self, set: &BTreeMap<String, String>) -> u64 {
        let stored = set.get(self.name).and_then(|value| value.parse().ok());
        stored.filter(|value| (self.range.0..=self.range.1).contains(value)).unwrap_or(self.default)
    }
}

/// Returns the maximum number of voters per group.
pub(crate) fn voters(set: &BTreeMap<String, String>) -> usize {
    VOTERS.value_in(set) as usize
}

/// Returns whether rows move to new nodes by themselves.
pub(crate) fn rebalances_tables(set: &BTreeMap<String, String>) -> bool {
    REBALANCE.value_in(set) == 1
}

/// Returns the share of the time in which a node copies large tables, from 1 to 100 percent.
pub fn move_percent(set: &BTreeMap<String, String>) -> u32 {
    MOVE_PERCENT.value_in(set) as u32
}

/// Returns the time after which a node that is down has [failed](api::Cluster::failed_nodes), or `None` if it never does.
pub fn replace_after(set: &BTreeMap<String, String>) -> Option<Duration> {
    Some(Duration::from_secs(REPLACE_AFTER.value_in(set))).filter(|time| !time.is_zero())
}

/// Checks that the setting `name` exists and accepts `value`.
///
/// # Errors
/// `NotFound` with a list of the existing settings, or `Invalid` with the allowed values.
pub fn check(cluster: &Cluster, name: &str, value: &str) -> Result<(), Error> {
    if name == HOME_REGION {
        return check_region(cluster, value);
    }
    let known = CLUSTER_SETTINGS.iter().find(|known| known.name == name).ok_or_else(|| {
        let names = list_names(CLUSTER_SETTINGS.iter().map(|known| known.name).chain([HOME_REGION]));
        Error::not_found(format!("the cluster has no setting {name:?}; its settings are: {names}"))
    })?;
    let (low, high) = known.range;
    match value.parse::<u64>() {
        Ok(number) if (low..=high).contains(&number) => Ok(()),
        _ => Err(Error::invalid(format!("{name} must be a number from {low} to {high}, not {value:?}"))),
    }
}

fn check_region(cluster: &Cluster, region: &str) -> Result<(), Error> {
    let known = BTreeSet::from_iter(cluster.members().map(|node| node.locality.region.as_str()));
    if known.contains(region) {
        Ok(())
    } else {
        Err(Error::invalid(format!(
            "no node is in the region {region:?}; the regions are: {}",
            list_names(known)
        )))
    }
}

impl CatalogState {
    /// Changes a setting. An empty value resets the setting to its default.
    pub(crate) fn set(
        &mut self,
        name: String,
        value: String,
        changes: &mut StateChanges,
    ) -> Result<(), Error> {
        check_name_length(&name)?;
        check_name_length(&value)?;
        if value.is_empty() {
            if self.settings.remove(&name).is_some() {
                durable_state::delete_setting(&name, changes);
            }
            return Ok(());
        }
        if self.settings.len() >= MAX_SETTINGS && !self.settings.contains_key(&name) {
            return Err(Error::invalid(format!("at most {MAX_SETTINGS} settings can be stored")));
        }
        durable_state::put_setting(&name, &value, changes);
        self.settings.insert(name, value);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use core_types::ErrorKind;

    use super::*;

    #[test]
    fn a_home_must_be_the_region_of_a_node() {
        let cluster = crate::testing::cluster(&[api::NodeState::Active]);
        assert_eq!(check(&cluster, HOME_REGION, "datacenter1"), Ok(()));
        assert!(check(&cluster, HOME_REGION, "x").is_err_and(|it| it.message.ends_with("are: datacenter1")));
    }

    #[test]
    fn a_value_out_of_range_is_rejected_and_read_as_the_default() {
        let check = |name, value| check(&Cluster::default(), name, value);
        assert_eq!(check("groups.voters", "5"), Ok(()));
        for wrong in ["0", "8", "", "many"] {
            assert_eq!(check("groups.voters", wrong).map_err(|error| error.kind), Err(ErrorKind::Invalid));
        }
        assert_eq!(check("groups.voter", "5").map_err(|error| error.kind), Err(ErrorKind::NotFound));
        let set = |value: &str| [("groups.voters".to_owned(), value.to_owned())].into();
        assert_eq!([voters(&set("5")), voters(&set("9")), voters(&BTreeMap::new())], [5, 3, 3]);
    }
}
