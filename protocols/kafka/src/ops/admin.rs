//! Executes the operations that create, configure and delete topics, and configure groups and brokers.

mod configs;
mod creation;
mod deletion;
mod dynamic;

pub(super) use self::{
    configs::{alter_configs, describe_configs, incremental_alter_configs},
    creation::{create_partitions, create_topics},
    deletion::{delete_records, delete_topics},
    dynamic::list_config_resources,
};
