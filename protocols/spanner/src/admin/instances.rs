//! Creates, changes, lists and deletes instances. Their sizes and configurations are kept, and have no effect.

use prost::Message;
use protocol_common::grpc::Code;

use super::{databases, decode_record, filter::Filter, operations, page_of_records, require_superuser};
use crate::{
    caller::Caller,
    failure::{Failure, Outcome, ResourceKind},
    messages::{
        Any, CreateInstanceRequest, Instance, InstanceConfig, InstanceMetadata, ListRequest, ListResponse,
        Operation, READY, Timestamp, UpdateInstanceRequest,
    },
    names::{DEFAULT_INSTANCE, check_id, ids_in, sql_prefix},
    service::Service,
};

/// The id of the only configuration that is listed. Programs for Google's emulator name it.
const CONFIG: &str = "emulator-config";
const UNITS_PER_NODE: i32 = 1_000;
/// Maximum size of an encoded instance, in bytes.
const MAX_INSTANCE_BYTES: usize = 16 << 10;

fn key(name: &str) -> String {
    format!("spanner/instance/{name}")
}

fn config_of(project: &str) -> InstanceConfig {
    InstanceConfig {
        name: format!("projects/{project}/instanceConfigs/{CONFIG}"),
        display_name: "Holdfast".into(),
        state: READY,
    }
}

pub(crate) fn list_configs(request: &ListRequest) -> Outcome<ListResponse> {
    let [project] = ids_in(&request.parent, ["projects"])?;
    Ok(ListResponse {
        items: vec![config_of(project).encode_to_vec().into()],
        next_page_token: String::new(),
    })
}

pub(crate) fn get_config(name: &str) -> Outcome<InstanceConfig> {
    match ids_in(name, ["projects", "instanceConfigs"])? {
        [project, CONFIG] => Ok(config_of(project)),
        _ => Err(Failure::new(Code::NotFound, format!("Instance config not found: {name}"))),
    }
}

fn default_instance() -> Instance {
    let (name, config, display_name) = (DEFAULT_INSTANCE.into(), config_of("default").name, "default".into());
    Instance {
        name,
        config,
        display_name,
        node_count: 1,
        processing_units: UNITS_PER_NODE,
        state: READY,
        ..Instance::default()
    }
}

fn refuse_default(name: &str) -> Outcome<()> {
    sql_prefix(name)?;
    if name == DEFAULT_INSTANCE {
        Err(Failure::new(Code::FailedPrecondition, "the default instance always exists, and cannot change"))
    } else {
        Ok(())
    }
}

pub(crate) async fn get(service: &Service, name: &str) -> Outcome<Instance> {
    if sql_prefix(name)?.is_empty() {
        return Ok(default_instance());
    }
    decode_record(
        &service
            .records
            .get(&key(name))
            .await?
            .ok_or_else(|| Failure::not_found(ResourceKind::Instance, name))?,
    )
}

pub(crate) async fn list(service: &Service, mut request: ListRequest) -> Outcome<ListResponse> {
    ids_in(&request.parent, ["projects"])?;
    let filter = Filter::parse(&std::mem::take(&mut request.filter), &["name", "display_name", "labels."])?;
    let prefix = format!("{}/instances/", request.parent);
    let (mut items, next_page_token) = page_of_records(service, &key(&prefix), &request).await?;
    if DEFAULT_INSTANCE.starts_with(&prefix) && request.page_token.is_empty() {
        items.insert(0, default_instance().encode_to_vec().into());
    }
    let mut admitted = Vec::new();
    for item in items {
        let instance: Instance = decode_record(&item)?;
        let value_of = |field: &str| match field {
            "name" => Some(&instance.name),
            "display_name" => Some(&instance.display_name),
            _ => instance.labels.get(field.strip_prefix("labels.")?),
        };
        if filter.admits(value_of) {
            admitted.push(item);
        }
    }
    Ok(ListResponse { items: admitted, next_page_token })
}

/// Sets the size of an instance from its processing units, or else from its nodes.
fn set_size(instance: &mut Instance, processing_units: i32, node_count: i32) {
    instance.processing_units = if processing_units > 0 {
        processing_units
    } else {
        node_count.max(1).saturating_mul(UNITS_PER_NODE)
    };
    instance.node_count = instance.processing_units / UNITS_PER_NODE;
}

fn encode(instance: &Instance) -> Outcome<Option<Vec<u8>>> {
    let encoded = Some(instance.encode_to_vec()).filter(|encoded| encoded.len() <= MAX_INSTANCE_BYTES);
    encoded
        .map(Some)
        .ok_or_else(|| Failure::invalid(format!("the instance has more than {MAX_INSTANCE_BYTES} bytes")))
}

/// Returns the operation that has made `instance`. `verb` is the first word in the name of its metadata.
async fn operation(service: &Service, caller: &Caller, verb: &str, instance: Instance) -> Operation {
    let time = instance.update_time.clone();
    let metadata =
        InstanceMetadata { instance: Some(instance.clone()), start_time: time.clone(), end_time: time };
    let metadata = Any::of(&format!("google.spanner.admin.instance.v1.{verb}InstanceMetadata"), &metadata);
    operations::done(
        service,
        caller,
        &instance.name,
        metadata,
        Any::of("google.spanner.admin.instance.v1.Instance", &instance),
    )
    .await
}

pub(crate) async fn create(
    service: &Service,
    caller: &Caller,
    request: CreateInstanceRequest,
) -> Outcome<Operation> {
    require_superuser(service, caller)?;
    check_id(&request.instance_id, 2..=64, "-")?;
    let (name, now) = (
        format!("{}/instances/{}", request.parent, request.instance_id),
        Timestamp::of_micros(service.clock.wall_micros()),
    );
    let is_default = sql_prefix(&name)?.is_empty();
    let given = request.instance.ok_or_else(|| Failure::invalid("the request has no instance"))?;
    let mut instance =
        Instance { name, state: READY, create_time: now.clone(), update_time: now, ..given.clone() };
    set_size(&mut instance, given.processing_units, given.node_count);
    let add = |old: Option<_>| match old.is_some() || is_default {
        true => Err(Failure::new(Code::AlreadyExists, format!("Instance already exists: {}", instance.name))),
        false => encode(&instance),
    };
    service.records.update(&key(&instance.name), add).await?;
    Ok(operation(service, caller, "Create", instance).await)
}

pub(crate) async fn update(
    service: &Service,
    caller: &Caller,
    request: UpdateInstanceRequest,
) -> Outcome<Operation> {
    require_superuser(service, caller)?;
    let (given, paths) = (request.instance.unwrap_or_default(), request.field_mask.unwrap_or_default().paths);
    refuse_default(&given.name)?;
    let mut instance = Instance::default();
    let change = |old: Option<bytes::Bytes>| {
        instance =
            decode_record(&old.ok_or_else(|| Failure::not_found(ResourceKind::Instance, &given.name))?)?;
        instance.update_time = Timestamp::of_micros(service.clock.wall_micros());
        for path in &paths {
            match path.as_str() {
                "config" => instance.config.clone_from(&given.config),
                "display_name" => instance.display_name.clone_from(&given.display_name),
                "labels" => instance.labels.clone_from(&given.labels),
                // `gcloud` names it with each new size.
                "autoscaling_config" => {}
                "edition" => instance.edition = given.edition,
                "node_count" => set_size(&mut instance, 0, given.node_count),
                "processing_units" => set_size(&mut instance, given.processing_units, given.node_count),
                _ => {
                    return Err(Failure::invalid(format!(
                        "the field {path} of an instance cannot be changed"
                    )));
                }
            }
        }
        encode(&instance)
    };
    service.records.update(&key(&given.name), change).await?;
    Ok(operation(service, caller, "Update", instance).await)
}

/// Deletes an instance and all its databases, unless one of them is protected.
pub(crate) async fn delete(service: &Service, caller: &Caller, name: &str) -> Outcome<()> {
    require_superuser(service, caller)?;
    refuse_default(name)?;
    get(service, name).await?;
    let databases = databases::names_in(service, name).await?;
    for database in databases.values() {
        databases::refuse_protected(service, database).await?;
    }
    for database in databases.values() {
        databases::remove(service, caller, database).await?;
    }
    operations::keep_newest(service, name, 0).await?;
    service.records.update(&key(name), |_| Outcome::Ok(None)).await?;
    // A concurrent `CreateDatabase` may have still seen the instance.
    for database in databases::names_in(service, name).await?.values() {
        databases::remove(service, caller, database).await?;
    }
    Ok(())
}
