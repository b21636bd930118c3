//! Creates, changes, lists and drops databases. Each is a database of SQL. `psql` can use those with its dialect.

use std::{collections::BTreeMap, sync::Arc};

use prost::Message;
use protocol_common::grpc::Code;
use sql::ParsedStatement;
use sql_syntax::ast::SchemaStatement;

use super::{decode_record, definitions, instances, operations, page_of, require_superuser};
use crate::{
    caller::Caller,
    failure::{Failure, Outcome},
    messages::{
        Any, CreateDatabaseRequest, Database, GOOGLESQL, ListDatabasesRequest, ListRequest, ListResponse,
        NameRequest, Operation, POSTGRESQL, READY, Timestamp, UpdateDatabaseMetadata, UpdateDatabaseRequest,
    },
    names::{DEFAULT_INSTANCE, DatabaseName, check_id, sql_prefix},
    service::{Service, require_database},
    session_pool::on_threads,
};

const DATABASE_TYPE: &str = "google.spanner.admin.database.v1.Database";

fn key(database: &DatabaseName) -> String {
    format!("spanner/database/{}", database.in_sql)
}

/// Describes a database that exists. One that `psql` has created has no record.
async fn describe(service: &Service, database: &DatabaseName) -> Outcome<Database> {
    let stored: Database = decode_record(&service.records.get(&key(database)).await?.unwrap_or_default())?;
    let (history, now) = (service.engine.history(), service.clock.wall_micros());
    let created_at = stored.create_time.as_ref().and_then(Timestamp::micros).unwrap_or(0);
    Ok(Database {
        name: database.full.clone(),
        state: READY,
        version_retention_period: format!("{}s", history.as_secs()),
        earliest_version_time: Timestamp::of_micros(
            created_at.max(now.saturating_sub(history.as_micros() as u64)),
        ),
        database_dialect: if service.records.is_googlesql(database.in_sql.clone()).await? == Some(true) {
            GOOGLESQL
        } else {
            POSTGRESQL
        },
        ..stored
    })
}

pub(crate) async fn get(service: &Service, name: &str) -> Outcome<Database> {
    let database = DatabaseName::parse(name)?;
    require_database(service, &database).await?;
    describe(service, &database).await
}

/// Returns the databases of an instance, by their ids.
pub(super) async fn names_in(service: &Service, instance: &str) -> Outcome<BTreeMap<String, DatabaseName>> {
    let (prefix, all) = (sql_prefix(instance)?, service.records.database_names().await?);
    let ids = all.iter().filter_map(|name| name.strip_prefix(&prefix));
    Ok(ids
        .filter_map(|id| {
            Some((id.to_owned(), DatabaseName::parse(&format!("{instance}/databases/{id}")).ok()?))
        })
        .collect())
}

pub(crate) async fn list(service: &Service, request: ListDatabasesRequest) -> Outcome<ListResponse> {
    let ListDatabasesRequest { parent, page_size, page_token } = request;
    let request = ListRequest { parent, page_size, page_token, filter: String::new() };
    instances::get(service, &request.parent).await?;
    let (page, next_page_token) = page_of(names_in(service, &request.parent).await?, &request)?;
    let mut items = Vec::new();
    for database in page {
        items.push(describe(service, &database).await?.encode_to_vec().into());
    }
    Ok(ListResponse { items, next_page_token })
}

/// Runs `CREATE DATABASE` or `DROP DATABASE`.
async fn run(service: &Service, caller: &Caller, statement: SchemaStatement) -> Outcome<()> {
    let mut session = service
        .open_session(caller, &DatabaseName::parse(&format!("{DEFAULT_INSTANCE}/databases/postgres"))?)
        .await?;
    on_threads(async move {
        Ok(session.sql.execute_parsed(ParsedStatement::of_schema_change(statement), true).await.map(drop)?)
    })
    .await
}

/// Returns the id in `CREATE DATABASE id`, which may be in quotes of either dialect.
fn id_in(statement: &str) -> Outcome<&str> {
    match statement.trim_end_matches([';', ' ']).split_whitespace().take(4).collect::<Vec<_>>()[..] {
        [create, database, id]
            if create.eq_ignore_ascii_case("create") && database.eq_ignore_ascii_case("database") =>
        {
            Ok(id.trim_matches(['"', '`']))
        }
        _ => Err(Failure::invalid("the create_statement must have the form CREATE DATABASE ID")),
    }
}

pub(crate) async fn create(
    service: Arc<Service>,
    caller: Caller,
    request: CreateDatabaseRequest,
) -> Outcome<Operation> {
    require_superuser(&service, &caller)?;
    let id = id_in(&request.create_statement)?;
    check_id(id, 2..=30, "_-")?;
    let database = DatabaseName::parse(&format!("{}/databases/{id}", request.parent))?;
    instances::get(&service, &request.parent).await?;
    if !(0..=POSTGRESQL).contains(&request.database_dialect) {
        return Err(Failure::invalid("the database_dialect is unknown"));
    } else if request.encryption_config.is_some_and(|config| !config.is_empty()) {
        return Err(Failure::unsupported("a key of Cloud KMS"));
    }
    run(
        &service,
        &caller,
        SchemaStatement::CreateDatabase {
            has_c_locale: false,
            name: database.in_sql.clone(),
            is_googlesql: request.database_dialect != POSTGRESQL,
            owner: None,
        },
    )
    .await?;
    let record =
        Database { create_time: Timestamp::of_micros(service.clock.wall_micros()), ..Database::default() };
    service.records.update(&key(&database), |_| Outcome::Ok(Some(record.encode_to_vec()))).await?;
    let applied = match definitions::parse(&service, &caller, &database, request.extra_statements).await {
        Ok(batch) => batch.apply().await.1,
        Err(failure) => Err(failure),
    };
    // A concurrent `DeleteInstance` may not have seen this database.
    if let Err(failure) = applied.and(instances::get(&service, &request.parent).await) {
        return remove(&service, &caller, &database).await.and(Err(failure));
    }
    let metadata = Any::of(
        "google.spanner.admin.database.v1.CreateDatabaseMetadata",
        &NameRequest { name: database.full.clone() },
    );
    let response = Any::of(DATABASE_TYPE, &describe(&service, &database).await?);
    Ok(operations::done(&service, &caller, &database.full, metadata, response).await)
}

pub(crate) async fn update(
    service: &Service,
    caller: &Caller,
    request: UpdateDatabaseRequest,
) -> Outcome<Operation> {
    require_superuser(service, caller)?;
    let given = request.database.clone().unwrap_or_default();
    let database = DatabaseName::parse(&given.name)?;
    if request.update_mask.as_ref().is_none_or(|mask| mask.paths != ["enable_drop_protection"]) {
        return Err(Failure::invalid("the update_mask must name the field enable_drop_protection"));
    }
    require_database(service, &database).await?;
    let change = |old: Option<bytes::Bytes>| {
        let stored = decode_record(&old.unwrap_or_default())?;
        Outcome::Ok(Some(
            Database { enable_drop_protection: given.enable_drop_protection, ..stored }.encode_to_vec(),
        ))
    };
    service.records.protect_database(&database.in_sql, given.enable_drop_protection).await?;
    service.records.update(&key(&database), change).await?;
    let response = describe(service, &database).await?;
    let request = Some(UpdateDatabaseRequest { database: Some(response.clone()), ..request });
    let metadata = Any::of(
        "google.spanner.admin.database.v1.UpdateDatabaseMetadata",
        &UpdateDatabaseMetadata { request },
    );
    Ok(operations::done(service, caller, &database.full, metadata, Any::of(DATABASE_TYPE, &response)).await)
}

pub(super) async fn refuse_protected(service: &Service, database: &DatabaseName) -> Outcome<()> {
    if describe(service, database).await?.enable_drop_protection {
        return Err(Failure::new(
            Code::FailedPrecondition,
            format!("the database {} has enable_drop_protection", database.full),
        ));
    }
    Ok(())
}

/// Drops a database, if it exists, and deletes its records.
pub(super) async fn remove(service: &Service, caller: &Caller, database: &DatabaseName) -> Outcome<()> {
    run(
        service,
        caller,
        SchemaStatement::DropDatabase { name: database.in_sql.clone(), if_exists: true, is_forced: true },
    )
    .await?;
    operations::keep_newest(service, &database.full, 0).await?;
    service.records.update(&key(database), |_| Ok(None)).await
}

/// Answers `DropDatabase`. As with Google's emulator, it also succeeds if the database does not exist.
pub(crate) async fn drop_database(service: &Service, caller: &Caller, name: &str) -> Outcome<()> {
    require_superuser(service, caller)?;
    let database = DatabaseName::parse(name)?;
    refuse_protected(service, &database).await?;
    remove(service, caller, &database).await
}
