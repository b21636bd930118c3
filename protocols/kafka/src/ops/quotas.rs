//! Executes DescribeClientQuotas and AlterClientQuotas.

use api::Permission;

use super::call::{Call, Response, respond};
use crate::{
    errors::KafkaError,
    messages::*,
    quotas::{Direction, Entity, MAX_NAME_BYTES, Scope},
};

/// Names of the parts of an [`Entity`].
const ENTITY_TYPES: [&str; 2] = ["user", "client-id"];
const KEYS: [(&str, Direction); 2] =
    [("producer_byte_rate", Direction::Produce), ("consumer_byte_rate", Direction::Fetch)];
/// Types of filters.
const EXACT: i8 = 0;
const DEFAULT: i8 = 1;
const ANY_NAME: i8 = 2;

pub(super) async fn describe_client_quotas(call: Call, request: DescribeClientQuotasRequest) -> Response {
    respond(match describe(&call, &request).await {
        Ok(entries) => DescribeClientQuotasResponse { entries, ..Default::default() },
        Err(error) => DescribeClientQuotasResponse {
            error_code: error.code,
            error_message: error.message,
            ..Default::default()
        },
    })
}

async fn describe(
    call: &Call,
    request: &DescribeClientQuotasRequest,
) -> Result<Vec<DescribedQuota>, KafkaError> {
    call.check_configs(Permission::Describe, None)?;
    if request.components.len() > ENTITY_TYPES.len() {
        return Err(KafkaError::invalid("a filter may name a user and a client id"));
    }
    call.service.coordinator.barrier().await.map_err(KafkaError::of_access_change)?;
    let rates: Vec<_> = call.service.quotas.lock().rates.clone().into_iter().collect();
    let describe = |rates: &[((Entity, Direction), u64)]| {
        let values = rates.iter().map(|((_, direction), rate)| QuotaValue {
            key: KEYS[*direction as usize].0.to_owned(),
            value: *rate as f64,
        });
        DescribedQuota { entity: describe_entity(&rates[0].0.0), values: values.collect() }
    };
    let all = rates.chunk_by(|one, next| one.0.0 == next.0.0).map(describe);
    Ok(all.filter(|quota| matches(&quota.entity, request)).collect())
}

fn describe_entity(entity: &Entity) -> Vec<DescribedEntity> {
    let describe = |(entity_type, scope): (&str, &Scope)| {
        let entity_name = if let Scope::Named(name) = scope { Some(name.clone()) } else { None };
        (*scope != Scope::All).then(|| DescribedEntity { entity_type: entity_type.to_owned(), entity_name })
    };
    ENTITY_TYPES.into_iter().zip(entity).filter_map(describe).collect()
}

fn matches(entity: &[DescribedEntity], request: &DescribeClientQuotasRequest) -> bool {
    let is_met = |filter: &QuotaFilter| {
        entity.iter().filter(|part| part.entity_type == filter.entity_type).any(|part| {
            match filter.match_type {
                EXACT => part.entity_name.is_some() && part.entity_name == filter.name,
                DEFAULT => part.entity_name.is_none(),
                other => other == ANY_NAME,
            }
        })
    };
    request.components.iter().all(is_met) && (!request.strict || entity.len() == request.components.len())
}

pub(super) async fn alter_client_quotas(call: Call, request: AlterClientQuotasRequest) -> Response {
    let mut entries = Vec::new();
    for alteration in request.entries {
        call.pause().await;
        let KafkaError { code, message } =
            alter(&call, &alteration, request.validate_only).await.err().unwrap_or_default();
        let entity = alteration
            .entity
            .into_iter()
            .map(|RequestedEntity { entity_type, entity_name }| DescribedEntity { entity_type, entity_name });
        entries.push(AlteredQuota { error_code: code, error_message: message, entity: entity.collect() });
    }
    respond(AlterClientQuotasResponse { entries, ..Default::default() })
}

async fn alter(call: &Call, alteration: &QuotaAlteration, validate_only: bool) -> Result<(), KafkaError> {
    call.check_configs(Permission::Alter, None)?;
    let (entity, mut rates) = (entity_of(&alteration.entity)?, Vec::new());
    for QuotaOp { key, value, remove } in &alteration.ops {
        let known = KEYS
            .iter()
            .find(|(name, direction)| name == key && rates.iter().all(|(other, _)| other != direction));
        let why = "only producer_byte_rate and consumer_byte_rate are supported, each once";
        let (_, direction) = known.ok_or_else(|| KafkaError::invalid(why))?;
        let is_valid = *remove || (*value >= 1.0 && value.fract() == 0.0);
        if !is_valid {
            return Err(KafkaError::invalid(format!("{key} must be a whole number above 0")));
        }
        rates.push((*direction, (!remove).then_some(*value as u64)));
    }
    if validate_only {
        return Ok(());
    }
    call.report_change(|| {
        let name_of = |part: &RequestedEntity| {
            format!(" {}={}", part.entity_type, part.entity_name.as_deref().unwrap_or("*"))
        };
        format!("ALTER QUOTAS OF{}", String::from_iter(alteration.entity.iter().map(name_of)))
    });
    call.service.coordinator.set_quotas(entity, rates).await.map_err(KafkaError::of_access_change)
}

fn entity_of(parts: &[RequestedEntity]) -> Result<Entity, KafkaError> {
    let entity =
        ENTITY_TYPES.map(|entity_type| match parts.iter().find(|part| part.entity_type == entity_type) {
            Some(part) => part.entity_name.clone().map_or(Scope::Each, Scope::Named),
            None => Scope::All,
        });
    let is_short =
        |part: &RequestedEntity| part.entity_name.as_ref().is_none_or(|name| name.len() <= MAX_NAME_BYTES);
    let is_valid =
        !parts.is_empty() && describe_entity(&entity).len() == parts.len() && parts.iter().all(is_short);
    let why = || {
        format!("a quota is for a user, a client id, or both; their names may have {MAX_NAME_BYTES} bytes")
    };
    is_valid.then_some(entity).ok_or_else(|| KafkaError::invalid(why()))
}
