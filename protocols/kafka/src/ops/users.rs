//! Executes DescribeUserScramCredentials and AlterUserScramCredentials. The users are the roles of the store.

use std::collections::BTreeMap;

use api::{AccessChange, Permission, Role};
use credentials::{ScramMechanism, ScramVerifier};

use super::call::{Call, Response, distinct, respond};
use crate::{
    errors::{ErrorCode, KafkaError},
    messages::*,
};

/// The numbers of iterations that Kafka allows.
const ITERATIONS: std::ops::RangeInclusive<i32> = 4096..=16384;
const MAX_SALT_BYTES: usize = 256;

/// Returns the mechanisms with their numbers.
fn mechanisms() -> impl Iterator<Item = (i8, ScramMechanism)> {
    (1..).zip(ScramMechanism::ALL)
}

pub(super) async fn describe_user_scram_credentials(
    call: Call,
    request: DescribeUserScramCredentialsRequest,
) -> Response {
    if let Err(KafkaError { code, message }) = call.check_cluster(Permission::Describe) {
        return respond(DescribeUserScramCredentialsResponse {
            error_code: code,
            error_message: message,
            ..Default::default()
        });
    }
    let access = call.service.store.catalog.schema().access.clone();
    let describe = |user: String| {
        let credential_infos = access.roles.get(&user).map(|role| credentials_of(role)).unwrap_or_default();
        let error_code =
            if credential_infos.is_empty() { ErrorCode::ResourceNotFound } else { ErrorCode::None };
        DescribeUserScramCredentialsResult { user, error_code, error_message: None, credential_infos }
    };
    let results = if request.users.is_empty() {
        access
            .roles
            .keys()
            .cloned()
            .map(describe)
            .filter(|result| result.error_code == ErrorCode::None)
            .collect()
    } else {
        distinct(request.users, |user| user.name.clone())
            .into_iter()
            .map(|user| describe(user.name))
            .collect()
    };
    respond(DescribeUserScramCredentialsResponse { results, ..Default::default() })
}

fn credentials_of(role: &Role) -> Vec<CredentialInfo> {
    let describe = |(number, mechanism): (i8, ScramMechanism)| {
        let verifier = ScramVerifier::decode(role.verifiers.get(mechanism.kind())?)?;
        Some(CredentialInfo { mechanism: number, iterations: verifier.iterations as i32 })
    };
    mechanisms().filter_map(describe).collect()
}

pub(super) async fn alter_user_scram_credentials(
    call: Call,
    request: AlterUserScramCredentialsRequest,
) -> Response {
    let mut by_user: BTreeMap<&str, Vec<_>> = BTreeMap::new();
    for deletion in &request.deletions {
        by_user.entry(&deletion.name).or_default().push((deletion.mechanism, None));
    }
    for upsertion in &request.upsertions {
        by_user.entry(&upsertion.name).or_default().push((upsertion.mechanism, Some(upsertion)));
    }
    let mut results = Vec::new();
    for (user, changes) in by_user {
        call.pause().await;
        let KafkaError { code, message } = alter(&call, user, changes).await.err().unwrap_or_default();
        results.push(AlterUserScramCredentialsResult {
            user: user.to_owned(),
            error_code: code,
            error_message: message,
        });
    }
    respond(AlterUserScramCredentialsResponse { results, ..Default::default() })
}

/// Sets or deletes the verifiers of some mechanisms. Creates the user if necessary.
async fn alter(
    call: &Call,
    name: &str,
    changes: Vec<(i8, Option<&ScramCredentialUpsertion>)>,
) -> Result<(), KafkaError> {
    let mut verifiers = BTreeMap::new();
    for (number, upsertion) in changes {
        let (_, mechanism) =
            mechanisms().find(|(known, _)| *known == number).ok_or(ErrorCode::UnsupportedSaslMechanism)?;
        let verifier = upsertion.map(|upsertion| verifier_of(mechanism, upsertion)).transpose()?;
        if verifiers.insert(mechanism.kind().to_owned(), verifier.unwrap_or_default()).is_some() {
            return Err(KafkaError::new(
                ErrorCode::DuplicateResource,
                "a request may change a credential only once",
            ));
        }
    }
    let (store, name) = (&call.service.store, name.to_owned());
    let role = store.catalog.schema().access.roles.get(&name).cloned();
    let has = |kind| role.as_ref().is_some_and(|role| role.verifiers.contains_key(kind));
    if verifiers.iter().any(|(kind, verifier)| verifier.is_empty() && !has(kind)) {
        call.check_cluster(Permission::Describe)?;
        return Err(KafkaError::new(ErrorCode::ResourceNotFound, "the user does not have this credential"));
    }
    role.iter().for_each(|role| end_old_password(role, &mut verifiers));
    let change = match role {
        Some(_) => AccessChange::AlterRole { name, is_superuser: None, can_login: None, verifiers },
        None => AccessChange::CreateRole { name, is_superuser: false, can_login: true, verifiers },
    };
    store.change_access(&call.principal(), change).await.map_err(KafkaError::of_access_change)
}

/// Adds the removal of a password that the changed `verifiers` replace or delete.
///
/// `holdfast user passwd` gives all mechanisms and protocols one password, of which Kafka's tools know only a part. Credentials
/// that these tools have set are independent of each other, as in Kafka.
fn end_old_password(role: &api::Role, verifiers: &mut BTreeMap<String, String>) {
    let is_replaced = verifiers.values().any(|verifier| !verifier.is_empty());
    let stays = |kind: &str| role.verifiers.contains_key(kind) && !verifiers.contains_key(kind);
    let is_deleted = !mechanisms().any(|(_, mechanism)| stays(mechanism.kind()));
    if role.verifiers.contains_key(credentials::PASSWORD) && (is_replaced || is_deleted) {
        for kind in credentials::PASSWORD_KINDS {
            verifiers.entry(kind.to_owned()).or_default();
        }
    }
}

fn verifier_of(mechanism: ScramMechanism, given: &ScramCredentialUpsertion) -> Result<String, KafkaError> {
    let is_allowed = !given.name.is_empty()
        && ITERATIONS.contains(&given.iterations)
        && (1..=MAX_SALT_BYTES).contains(&given.salt.len());
    let verifier =
        ScramVerifier::of_salted(mechanism, given.iterations as u32, &given.salt, &given.salted_password);
    verifier.filter(|_| is_allowed).map(|verifier| verifier.encode()).ok_or_else(|| {
        let why = format!("a credential needs a user, {ITERATIONS:?} iterations, a salt of up to {MAX_SALT_BYTES} bytes, and a hash");
        KafkaError::new(ErrorCode::UnacceptableCredential, why)
    })
}
