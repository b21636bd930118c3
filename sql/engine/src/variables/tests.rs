//! Tests how long values last, and which values are refused.

use super::*;

fn variables() -> Variables {
    Variables::new("ann", false, &[("application_name".into(), "shop".into())]).unwrap()
}

fn shown(variables: &Variables, name: &str) -> String {
    variables.show(name).unwrap().1
}

#[test]
fn defaults_are_sorted_valid_and_equal_to_the_parsed_values() {
    assert!(DEFINITIONS.is_sorted_by_key(|definition| definition.name.to_ascii_lowercase()));
    let mut values = (*variables().current).clone();
    for definition in DEFINITIONS.iter().filter(|definition| definition.domain != Domain::Constant) {
        assert_eq!(
            definition.normalize(definition.default, definition.default, Default::default()).unwrap(),
            definition.default
        );
    }
    values.store("search_path", find_definition("search_path").unwrap().default);
    assert_eq!(&values.search_path, variables().search_path());
}

#[test]
fn a_local_value_ends_with_its_transaction() {
    let mut variables = variables();
    variables.set_text("lock_timeout", Some("1s"), true).unwrap();
    variables.set_text("statement_timeout", Some("1.5 min"), false).unwrap();
    variables.set_text("statement_timeout", Some("20"), true).unwrap();
    variables.set_text("App.Tenant", Some("7"), true).unwrap();
    assert_eq!(variables.lock_timeout(), Some(Duration::from_secs(1)));
    assert_eq!(shown(&variables, "statement_timeout"), "20ms");
    assert_eq!(shown(&variables, "app.tenant"), "7");
    variables.end_transaction();
    assert_eq!(variables.lock_timeout(), None);
    assert_eq!(shown(&variables, "statement_timeout"), "90s");
    assert_eq!(shown(&variables, "app.tenant"), "");
}

#[test]
fn a_new_default_applies_from_the_next_transaction() {
    let mut variables = variables();
    variables.set_text("default_transaction_isolation", Some("SERIALIZABLE"), false).unwrap();
    assert_eq!(variables.isolation(), Isolation::ReadCommitted);
    variables.end_transaction();
    assert_eq!(variables.isolation(), Isolation::Serializable);
    variables.set_text("transaction_isolation", Some("repeatable read"), false).unwrap();
    variables.reset_all();
    assert_eq!(variables.isolation(), Isolation::RepeatableRead);
    variables.end_transaction();
    assert_eq!(variables.isolation(), Isolation::ReadCommitted);
}

#[test]
fn reset_restores_the_startup_value_and_only_changes_are_reported() {
    let mut variables = variables();
    assert_eq!(variables.reported_changes(None).len(), REPORTED.len());
    variables.set_text("application_name", Some("till"), false).unwrap();
    let earlier = variables.clone();
    assert_eq!(variables.reported_changes(Some(&earlier)), []);
    variables.set("APPLICATION_NAME", None, false).unwrap();
    variables.set_text("jit", Some("yes"), false).unwrap();
    assert_eq!(variables.reported_changes(Some(&earlier)), [("application_name", "shop".to_owned())]);
}

#[test]
fn set_quotes_the_names_of_a_path_and_set_config_splits_them() {
    let mut variables = variables();
    variables.set("search_path", Some(&["$user".into(), "a, \"B".into()]), false).unwrap();
    assert_eq!(shown(&variables, "search_path"), r#""$user", "a, ""B""#);
    assert_eq!(**variables.search_path(), ["ann", "a, \"B"]);
    variables.set_text("search_path", Some("a, B"), false).unwrap();
    assert_eq!(**variables.search_path(), ["a", "b"]);
}

#[test]
fn bad_values_are_refused() {
    let long = "x".repeat(MAX_VARIABLE_BYTES);
    for (name, value, code) in [
        ("nothing", "1", "42704"),
        ("a..b", "1", "42602"),
        ("a.b", &long, "54000"),
        ("server_version", "16", "55P02"),
        ("DateStyle", "German, SQL", "22023"),
        ("client_encoding", "LATIN1", "0A000"),
        ("standard_conforming_strings", "off", "0A000"),
        ("extra_float_digits", "0", "0A000"),
        ("lock_timeout", "-1", "22023"),
        ("lock_timeout", "1e300d", "22023"),
        ("lock_timeout", "NaN", "22023"),
        ("search_path", "a,", "22023"),
        ("search_path", "\"a", "22023"),
        ("TimeZone", "Nowhere/Land", "22023"),
    ] {
        let error = variables().set_text(name, Some(value), false).unwrap_err();
        assert_eq!(error.code.to_string(), code, "{name}");
    }
}

#[test]
fn custom_variables_are_limited() {
    let mut variables = variables();
    for number in 0..MAX_CUSTOM_VARIABLES {
        variables.set_text(&format!("app.v{number}"), Some("1"), false).unwrap();
    }
    variables.set_text("app.v0", Some("2"), false).unwrap();
    assert!(variables.set_text("app.more", Some("1"), false).is_err());
}
