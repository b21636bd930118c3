//! Parses the names of instances, databases and sessions, and finds the database of SQL that a name stands for.

use crate::failure::{Failure, Outcome};

/// The instance that always exists. Its databases are those of PostgreSQL's clients.
pub(crate) const DEFAULT_INSTANCE: &str = "projects/default/instances/default";
/// Maximum length of one id in a name, in bytes.
const MAX_ID_BYTES: usize = 128;

/// Returns the id after each of the `collections`, which must make up the whole name.
pub(crate) fn ids_in<'a, const N: usize>(name: &'a str, collections: [&str; N]) -> Outcome<[&'a str; N]> {
    let mut parts = name.split('/');
    let ids = collections.map(|collection| {
        parts.next().filter(|own| *own == collection).and(parts.next()).unwrap_or_default()
    });
    if parts.next().is_none()
        && ids.iter().all(|id| {
            (1..=MAX_ID_BYTES).contains(&id.len()) && id.bytes().all(|byte| byte.is_ascii_graphic())
        })
    {
        return Ok(ids);
    }
    let form = collections.map(|collection| format!("{collection}/ID")).join("/");
    Err(Failure::invalid(format!("the name must have the form {form}, but is {name:?}")))
}

/// Fails unless the id of a new resource has a length in `lengths`, and only lower-case letters, digits and `symbols`.
pub(crate) fn check_id(id: &str, lengths: std::ops::RangeInclusive<usize>, symbols: &str) -> Outcome<()> {
    let is_plain = |letter: char| letter.is_ascii_lowercase() || letter.is_ascii_digit();
    let has_letters = id.starts_with(|first: char| first.is_ascii_lowercase()) && id.ends_with(is_plain);
    if has_letters
        && lengths.contains(&id.len())
        && id.chars().all(|letter| is_plain(letter) || symbols.contains(letter))
    {
        return Ok(());
    }
    let (least, most) = lengths.into_inner();
    Err(Failure::invalid(format!(
        "an id must have {least} to {most} lower-case letters, digits or `{symbols}`, begin with a letter and not end with a symbol, but is {id:?}"
    )))
}

/// Returns the text with which the databases of an instance begin in SQL.
pub(crate) fn sql_prefix(instance: &str) -> Outcome<String> {
    let [project, id] = ids_in(instance, ["projects", "instances"])?;
    if id.contains('.') {
        return Err(Failure::invalid(format!("the id of an instance cannot contain a dot, but is {id:?}")));
    }
    Ok(if instance == DEFAULT_INSTANCE { String::new() } else { format!("{project}.{id}.") })
}

/// The name of a database.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct DatabaseName {
    /// `projects/P/instances/I/databases/D`.
    pub(crate) full: String,
    /// The name for `psql` and in grants: `P.I.D`, or only `D` in the default instance.
    pub(crate) in_sql: String,
}

impl DatabaseName {
    pub(crate) fn parse(name: &str) -> Outcome<DatabaseName> {
        let [.., id] = ids_in(name, ["projects", "instances", "databases"])?;
        if id.contains('.') {
            return Err(Failure::invalid(format!(
                "the id of a database cannot contain a dot, but is {id:?}"
            )));
        }
        let instance = &name[..name.len() - "/databases/".len() - id.len()];
        Ok(DatabaseName { full: name.to_owned(), in_sql: sql_prefix(instance)? + id })
    }

    /// Returns the database and the id in the name of a session.
    pub(crate) fn of_session(name: &str) -> Outcome<(DatabaseName, &str)> {
        let [.., id] = ids_in(name, ["projects", "instances", "databases", "sessions"])?;
        Ok((DatabaseName::parse(&name[..name.len() - "/sessions/".len() - id.len()])?, id))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn different_names_are_different_databases_of_sql() {
        let in_sql = |name: &str| DatabaseName::parse(name).map(|database| database.in_sql).ok();
        assert_eq!(in_sql("projects/a.com:p/instances/i/databases/d").unwrap(), "a.com:p.i.d");
        assert_eq!(in_sql("projects/default/instances/default/databases/postgres").unwrap(), "postgres");
        for name in [
            "projects/default/instances/default/databases/p.i.d",
            "projects/a/instances/com:p.i/databases/d",
            "projects/p/instances/i/databases/",
            "projects/p/instances/i/databases/d/",
            "projects/p/databases/i/databases/d",
        ] {
            assert_eq!(in_sql(name), None, "{name}");
        }
    }
}
