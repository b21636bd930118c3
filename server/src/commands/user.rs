//! Implements `holdfast user`. A user is a role with which clients can log in.
//!
//! The commands compute the verifiers of new passwords and tokens, so a node never receives the password itself.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
};

use clap::Subcommand;
use runtime::Entropy;
use serde_json::{Value, json};

use super::common::private_file::{remove_private_file, write_private_file};
use super::common::{
    node_args::NodeArgs,
    node_client::NodeClient,
    output::{list, table, text},
    passwords,
};
use crate::{
    exit::{ExitError, ExitReason, system},
    http_api::access::AccessRequest,
    report::{self, say},
};

/// Environment variable with the new password of a user.
const NEW_PASSWORD_VARIABLE: &str = "HOLDFAST_NEW_PASSWORD";
/// Environment variable with the new token of a user.
const NEW_TOKEN_VARIABLE: &str = "HOLDFAST_NEW_TOKEN";

/// Minimum length of a token, in bytes. Its verifier is a fast hash, so it must be hard to guess.
const MIN_TOKEN_BYTES: usize = 24;

/// Environment variable with the new access key of a user.
const NEW_ACCESS_KEY_VARIABLE: &str = "HOLDFAST_NEW_ACCESS_KEY";

/// Environment variable with the new key of a user's delegation tokens.
const NEW_HADOOP_KEY_VARIABLE: &str = "HOLDFAST_NEW_HADOOP_KEY";

/// Commands of `holdfast user`.
#[derive(Debug, Subcommand)]
pub(crate) enum UserCommand {
    /// Create a user.
    ///
    /// Standard output contains only the new password, which is random. If the environment variable
    /// HOLDFAST_NEW_PASSWORD or the option --password-file provides a password, nothing is printed there.
    Add(AddUserArgs),
    /// Give a user a new password.
    ///
    /// The password comes from the same places as for `holdfast user add`.
    Passwd(PasswordArgs),
    /// List the users.
    List(NodeArgs),
    /// Show what a user may do, and which roles give the permissions.
    Show(ShowUserArgs),
    /// Give a user a token for the HTTP API, GCS and WebHDFS (`Authorization: Bearer TOKEN`), and print it.
    ///
    /// An earlier token of the user is no longer valid. To choose the token, put it into the environment variable
    /// HOLDFAST_NEW_TOKEN; nothing is printed then.
    Token(RoleArgs),
    /// Give a user an access key for S3, and print it as ID:SECRET.
    ///
    /// An earlier access key of the user is no longer valid. To keep a key from another S3 server, put it into the
    /// environment variable HOLDFAST_NEW_ACCESS_KEY; nothing is printed then. The node receives the secret itself.
    AccessKey(RoleArgs),
    /// Write a file with which Hadoop's clients log in as a user.
    ///
    /// Clients find the file by the environment variable HADOOP_TOKEN_FILE_LOCATION. Earlier files of the user are no
    /// longer valid. The key of the tokens is random, unless the environment variable HOLDFAST_NEW_HADOOP_KEY has one.
    HadoopToken(HadoopTokenArgs),
    /// Let a user log in with a client certificate.
    Certificate(UserCertificateArgs),
    /// Remove a user. The user's connections end within a few seconds.
    Drop(RoleArgs),
}

/// Arguments of commands for one user or role.
#[derive(Debug, clap::Args)]
pub(crate) struct RoleArgs {
    /// Name of the user or role. Names are case-sensitive.
    pub(super) name: String,
    #[command(flatten)]
    pub(super) node_args: NodeArgs,
}

/// Arguments of `holdfast user add`.
#[derive(Debug, clap::Args)]
pub(crate) struct AddUserArgs {
    #[command(flatten)]
    password_args: PasswordArgs,
    /// Allow the user to do everything.
    #[arg(long)]
    superuser: bool,
}

/// Arguments of commands that set a password.
#[derive(Debug, clap::Args)]
pub(crate) struct PasswordArgs {
    #[command(flatten)]
    role_args: RoleArgs,
    /// File with the new password. A line break at its end does not belong to the password.
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
}

/// Arguments of `holdfast user show`.
#[derive(Debug, clap::Args)]
pub(crate) struct ShowUserArgs {
    /// Name of the user or role.
    name: String,
    #[command(flatten)]
    node_args: NodeArgs,
}

/// Arguments of `holdfast user certificate`.
#[derive(Debug, clap::Args)]
pub(crate) struct UserCertificateArgs {
    #[command(flatten)]
    role_args: RoleArgs,
    /// Subject of the certificate, such as `CN=app,O=shop`. An empty text ends logins by certificate.
    #[arg(required_unless_present = "file", conflicts_with = "file")]
    subject: Option<String>,
    /// Take the subject from this certificate in PEM.
    #[arg(long)]
    file: Option<PathBuf>,
}

impl UserCertificateArgs {
    /// Returns the subject in the form in which a login compares it.
    fn subject(&self) -> Result<String, ExitError> {
        let refuse = |why: String| ExitError::new(ExitReason::Settings, why);
        if let Some(file) = &self.file {
            let read = runtime::task::runtime(1).map_err(system)?.block_on(tls::read_certificate(file));
            let subject =
                protocol_common::certificate_subject(&read.map_err(|error| refuse(error.to_string()))?);
            let subject = subject.filter(|subject| !subject.is_empty());
            return subject
                .ok_or_else(|| refuse(format!("the certificate in {} has no subject", file.display())));
        }
        let Some(given) = self.subject.as_deref().filter(|given| !given.is_empty()) else {
            return Ok(String::new());
        };
        protocol_common::canonical_subject(given).ok_or_else(|| {
            refuse(format!(
                "no certificate can have the subject {given:?}; name the certificate with --file instead"
            ))
        })
    }
}

/// Arguments of `holdfast user hadoop-token`.
#[derive(Debug, clap::Args)]
pub(crate) struct HadoopTokenArgs {
    #[command(flatten)]
    role_args: RoleArgs,
    /// The new file. It must not exist.
    file: PathBuf,
    /// Number of days for which the token is valid.
    #[arg(long, default_value_t = 365, value_parser = clap::value_parser!(u64).range(1..=36_500))]
    days: u64,
    /// A further address that clients use, as HOST:PORT, or a further name service, as ha-hdfs:NAME. The token is always
    /// valid for the present addresses of all nodes, and for the name service `holdfast`.
    #[arg(long)]
    service: Vec<String>,
}

/// Runs a command of `holdfast user`.
pub(crate) fn user(command: &UserCommand) -> Result<(), ExitError> {
    match command {
        UserCommand::Add(options) => {
            let create = |name, verifiers| {
                let superuser = options.superuser;
                AccessRequest::CreateRole { name, superuser, login: true, verifiers }
            };
            set_password(&options.password_args, "created the user", create)
        }
        UserCommand::Passwd(options) => set_password(options, "changed the password of", alter),
        UserCommand::List(options) => list_roles(options, |role| role["login"] == true),
        UserCommand::Show(options) => show(options),
        UserCommand::Token(options) => set_token(options),
        UserCommand::AccessKey(options) => set_access_key(options),
        UserCommand::HadoopToken(options) => write_hadoop_token(options),
        UserCommand::Certificate(options) => {
            let (name, subject) = (options.role_args.name.clone(), options.subject()?);
            let verifier = (credentials::CERTIFICATE.to_owned(), subject);
            NodeClient::new(&options.role_args.node_args)?.change_access(&alter(name, [verifier].into()))
        }
        UserCommand::Drop(options) => {
            let name = options.name.clone();
            NodeClient::new(&options.node_args)?.change_access(&AccessRequest::DropRole { name })
        }
    }
}

/// Returns the request that changes only verifiers of a role.
fn alter(name: String, verifiers: BTreeMap<String, String>) -> AccessRequest {
    AccessRequest::AlterRole { name, superuser: None, login: None, verifiers }
}

/// Sends the request that `request` returns for a name and the verifiers of a new password. Prints the password if it
/// is random. `done` says what was done.
fn set_password(
    options: &PasswordArgs,
    done: &str,
    request: impl FnOnce(String, BTreeMap<String, String>) -> AccessRequest,
) -> Result<(), ExitError> {
    let name = &options.role_args.name;
    let client = NodeClient::new(&options.role_args.node_args)?;
    let provided = passwords::provided(options.password_file.as_deref(), NEW_PASSWORD_VARIABLE)?;
    let password = provided.clone().unwrap_or_else(|| credentials::new_password(Entropy::real().bytes()));
    let verifiers = credentials::password_verifiers(name, &password, Entropy::real().bytes());
    client.change_access(&request(name.clone(), verifiers))?;
    match provided {
        Some(_) => {
            eprintln!("{done} {name}");
            Ok(())
        }
        None => print_secret("password", &format!("{done} {name}, with this password"), &password),
    }
}

fn set_token(options: &RoleArgs) -> Result<(), ExitError> {
    let provided = passwords::provided(None, NEW_TOKEN_VARIABLE)?;
    let token = provided.clone().unwrap_or_else(|| credentials::new_token(Entropy::real().bytes()));
    if token.len() < MIN_TOKEN_BYTES {
        let why = format!("{NEW_TOKEN_VARIABLE} needs at least {MIN_TOKEN_BYTES} random characters");
        return Err(ExitError::new(ExitReason::Data, why));
    }
    let verifier = (credentials::TOKEN.to_owned(), credentials::token_verifier(&token));
    NodeClient::new(&options.node_args)?.change_access(&alter(options.name.clone(), [verifier].into()))?;
    provided.map_or_else(
        || print_secret("token", &format!("created a token of {}", options.name), &token),
        |_| Ok(()),
    )
}

fn set_access_key(options: &RoleArgs) -> Result<(), ExitError> {
    let provided = passwords::provided(None, NEW_ACCESS_KEY_VARIABLE)?;
    let key = provided.clone().unwrap_or_else(|| credentials::new_access_key(Entropy::real().bytes()));
    let verifier = (credentials::ACCESS_KEY.to_owned(), key.clone());
    NodeClient::new(&options.node_args)?.change_access(&alter(options.name.clone(), [verifier].into()))?;
    match provided {
        Some(_) => Ok(()),
        None => print_secret("access_key", &format!("created an access key of {}", options.name), &key),
    }
}

fn write_hadoop_token(options: &HadoopTokenArgs) -> Result<(), ExitError> {
    let (name, client) = (&options.role_args.name, NodeClient::new(&options.role_args.node_args)?);
    let key = passwords::provided(None, NEW_HADOOP_KEY_VARIABLE)?
        .unwrap_or_else(|| credentials::new_token(Entropy::real().bytes()));
    let services = token_services(&client.get_json("/nodes")?, &options.service)?;
    let now_ms = runtime::Clock::real().wall_millis();
    let token = credentials::DelegationToken::new(name, now_ms, now_ms + options.days * 86_400_000);
    // The file is written first, so that a wrong path does not end the user's earlier tokens.
    write_private_file(&options.file, &token.file(&key, &services))?;
    let changed =
        client.change_access(&alter(name.clone(), [(credentials::HADOOP_KEY.to_owned(), key)].into()));
    changed.inspect_err(|_| remove_private_file(&options.file))?;
    eprintln!("wrote a token of {name} for {} days, and for {}", options.days, services.join(", "));
    Ok(())
}

/// Returns the services of a token: the addresses of the nodes in the response to `GET /nodes`, and `further` ones.
fn token_services(nodes: &Value, further: &[String]) -> Result<Vec<String>, ExitError> {
    let listeners = [hdfs::PROTOCOL.name, hdfs::WEB_PROTOCOL.name];
    let addresses = nodes["nodes"]
        .as_array()
        .into_iter()
        .flatten()
        .flat_map(|node| listeners.map(|name| node["addresses"][name].as_str()));
    let mut services: BTreeSet<String> = addresses
        .flatten()
        .chain(["ha-hdfs:holdfast"])
        .map(str::to_owned)
        .chain(further.iter().cloned())
        .collect();
    // Java's client looks for the IP address, even if it was given a name.
    let runtime = runtime::task::runtime(1).map_err(system)?;
    for service in services.clone() {
        if let Some((host, Ok(port))) = service.rsplit_once(':').map(|(host, port)| (host, port.parse())) {
            services.extend(
                runtime
                    .block_on(runtime::net::resolve(host, port))
                    .into_iter()
                    .flatten()
                    .map(|it| it.to_string()),
            );
        }
    }
    Ok(services.into_iter().collect())
}

/// Prints a secret alone on standard output, and a message on standard error.
fn print_secret(field: &str, message: &str, secret: &str) -> Result<(), ExitError> {
    eprintln!("{message}. It is not shown again:");
    report::deliver(field, secret)
}

/// Prints the roles that `is_listed` selects.
pub(super) fn list_roles(options: &NodeArgs, is_listed: impl Fn(&Value) -> bool) -> Result<(), ExitError> {
    let mut response = NodeClient::new(options)?.get_json("/access")?;
    if let Some(roles) = response["roles"].as_array_mut() {
        roles.retain(is_listed);
    }
    if report::is_json() {
        report::record(response);
        return Ok(());
    }
    let mut rows = vec![["name", "superuser", "logs in with", "member of"].map(str::to_owned)];
    for role in response["roles"].as_array().into_iter().flatten() {
        let superuser = if role["superuser"] == true { "yes" } else { "no" };
        rows.push([text(&role["name"]), superuser.to_owned(), logins(role), list(&role["member_of"])]);
    }
    report::show(table(&rows));
    Ok(())
}

/// Returns the ways in which clients can log in as a role.
fn logins(role: &Value) -> String {
    let has =
        |kind: &str| role["verifiers"].as_array().is_some_and(|kinds| kinds.iter().any(|of| of == kind));
    let kinds = [
        (credentials::PASSWORD, "password"),
        (credentials::TOKEN, "token"),
        (credentials::CERTIFICATE, "certificate"),
        (credentials::ACCESS_KEY, "access key"),
        (credentials::HADOOP_KEY, "Hadoop token"),
    ];
    // Kafka's tools create users that have only these verifiers.
    let scram = credentials::ScramMechanism::ALL.map(|mechanism| (mechanism.kind(), mechanism.name()));
    let kinds = kinds.into_iter().chain(scram.into_iter().filter(|_| !has(credentials::PASSWORD)));
    let kinds = kinds.filter(|(kind, _)| role["login"] == true && has(kind));
    list(&json!(kinds.map(|(_, name)| name).collect::<Vec<_>>()))
}

/// Shows the permissions of a role, and the roles from which it has them.
fn show(options: &ShowUserArgs) -> Result<(), ExitError> {
    let response = NodeClient::new(&options.node_args)?.get_json("/access")?;
    let described = describe(&response, &options.name).ok_or_else(|| {
        let why = format!("there is no user or role {:?}, or you may not see it", options.name);
        ExitError::new(ExitReason::Data, why)
    })?;
    if report::is_json() {
        report::record(described);
        return Ok(());
    }
    let name = &options.name;
    let can_login = if described["login"] == true { "can log in" } else { "cannot log in" };
    say!("{name} {can_login}, and has these roles: {}", list(&described["roles"]));
    if described["superuser"] == true {
        say!("{name} is a superuser, and may do everything");
    }
    let mut rows = vec![["resource", "permissions", "from"].map(str::to_owned)];
    for grant in described["permissions"].as_array().into_iter().flatten() {
        rows.push([text(&grant["resource"]), list(&grant["permissions"]), text(&grant["role"])]);
    }
    report::show(table(&rows));
    Ok(())
}

/// Returns what a role may do, as JSON. `response` is the response to `GET /access`.
fn describe(response: &Value, name: &str) -> Option<Value> {
    let all: BTreeMap<&str, &Value> = response["roles"]
        .as_array()?
        .iter()
        .filter_map(|role| Some((role["name"].as_str()?, role)))
        .collect();
    let own = all.get(name)?;
    let (mut found, mut next, mut permissions) = (BTreeSet::new(), vec![name], Vec::new());
    while let Some(name) = next.pop() {
        let Some(role) = all.get(name).filter(|_| found.insert(name)) else { continue };
        next.extend(role["member_of"].as_array().into_iter().flatten().filter_map(Value::as_str));
        for grant in role["grants"].as_array().into_iter().flatten() {
            let (resource, granted) = (&grant["resource"], &grant["permissions"]);
            permissions.push(json!({ "resource": resource, "permissions": granted, "role": name }));
        }
    }
    let is_superuser = found.iter().any(|name| all[name]["superuser"] == true);
    found.remove(name);
    Some(json!({
        "name": name,
        "login": own["login"],
        "superuser": is_superuser,
        "roles": found,
        "permissions": permissions,
    }))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    fn role(name: &str, superuser: bool, member_of: &[&str], resource: &str) -> Value {
        let grants = json!([{ "resource": resource, "permissions": ["SELECT"] }]);
        let verifiers = ["argon2id", "digest-md5", "token"];
        json!({ "name": name, "superuser": superuser, "login": name != "admins", "verifiers": verifiers,
                "member_of": member_of, "grants": grants })
    }

    #[test]
    fn a_user_has_the_permissions_of_all_its_roles() {
        let roles = [
            role("ann", false, &["readers"], "keyspace:a"),
            role("readers", false, &["admins"], "keyspace:b"),
            role("admins", true, &["ann"], "keyspace:c"),
            role("bob", false, &["gone"], "keyspace:d"),
        ];
        let response = json!({ "roles": roles });
        let ann = describe(&response, "ann").unwrap();
        assert_eq!(ann["roles"], json!(["admins", "readers"]));
        assert!(ann["superuser"] == true && ann["login"] == true);
        let from: Vec<&Value> = ann["permissions"].as_array().unwrap().iter().map(|of| &of["role"]).collect();
        assert_eq!(from, ["ann", "readers", "admins"]);
        let bob = describe(&response, "bob").unwrap();
        assert!(bob["superuser"] == false && bob["permissions"].as_array().unwrap().len() == 1);
        assert!(describe(&response, "eve").is_none());
    }

    #[test]
    fn the_verifiers_tell_how_a_user_can_log_in() {
        assert_eq!(logins(&role("ann", false, &[], "roles")), "password,token");
        assert_eq!(logins(&role("admins", false, &[], "roles")), "-");
    }
}
