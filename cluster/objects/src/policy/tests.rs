//! Tests which policies are read, and what they decide.
#![allow(clippy::unwrap_used)]

use api::ObjectAction::{self, *};

use super::{
    Keys::{self, Below, One},
    Policy, Requester,
};

const ANN: Requester<'_> = Requester {
    roles: &[("ann", true), ("staff", true), ("old", false)],
    address: std::net::IpAddr::V4(std::net::Ipv4Addr::new(10, 1, 2, 3)),
    is_encrypted: false,
};

const STATEMENT: &str = r#"{"Effect": "Allow", "Principal": "*", "Action": "s3:*", "Resource": ["arn:aws:s3:::b", "arn:aws:s3:::b/*"]}"#;

/// Reads a policy with [`STATEMENT`], in which `to` replaces `from`.
fn parse(from: &str, to: &str) -> Result<Policy, String> {
    assert!(STATEMENT.contains(from), "{from}");
    Policy::parse(format!(r#"{{"Statement": [{}]}}"#, STATEMENT.replacen(from, to, 1)).as_bytes(), "b")
}

/// Returns whether the changed statement applies as an Allow, and as a Deny.
fn applies(from: &str, to: &str, action: ObjectAction, keys: Keys<'_>) -> [bool; 2] {
    let denial = format!(r#"{{"Statement": {}}}"#, STATEMENT.replacen(from, to, 1).replace("Allow", "Deny"));
    let denial = Policy::parse(denial.as_bytes(), "b").unwrap();
    assert!(denial.has_denials() && !denial.allows(ANN, action, keys) && !denial.is_public());
    [parse(from, to).unwrap().allows(ANN, action, keys), denial.denies(ANN, action, keys)]
}

#[test]
fn an_allow_must_cover_a_directory_and_a_deny_need_only_reach_into_it() {
    for (pattern, keys, expected) in [
        ("a/*", One("a/"), [true, true]),
        ("a/*", One("ab"), [false, false]),
        ("a", One("ab"), [false, false]),
        ("a*a", One("a"), [false, false]),
        ("*/x/*.pem", One("a/x/x/b.pem"), [true, true]),
        ("*/x/*.pem", One("a/x.pem"), [false, false]),
        ("a/*", Below("a/b/"), [true, true]),
        ("a/*", Below(""), [false, true]),
        ("a/*", Below("b/"), [false, false]),
        ("a/b", Below("a/"), [false, true]),
        ("a/", Below("a/b/"), [false, false]),
        ("*.pem", Below("a/"), [false, true]),
        ("*/x/*", Below("a/x/"), [true, true]),
    ] {
        assert_eq!(applies("b/*", &format!("b/{pattern}"), GetObject, keys), expected, "{pattern} {keys:?}");
    }
}

#[test]
fn a_statement_applies_only_to_its_actions_and_users() {
    for (pattern, action, expected) in [
        ("S3:getobject", GetObject, [true, true]),
        ("s3:GetObject", GetObjectVersion, [false, false]),
        ("s3:Get*", GetBucketCORS, [true, true]),
        ("s3:ListBucket", HeadBucket, [true, true]),
        ("*", BypassGovernanceRetention, [false, true]),
        ("s3:BypassGovernanceRetention", BypassGovernanceRetention, [true, true]),
    ] {
        assert_eq!(applies("s3:*", pattern, action, One("k")), expected, "{pattern}");
    }
    for (name, expected) in [
        ("user/ann", [true, true]),
        ("role/staff", [true, true]),
        ("user/bob", [false, false]),
        ("user/old", [false, true]),
    ] {
        let principal = format!(r#"{{"AWS": ["arn:aws:iam::123456789012:{name}"]}}"#);
        assert_eq!(applies(r#""*""#, &principal, GetObject, One("k")), expected, "{name}");
    }
}

#[test]
fn all_conditions_must_hold() {
    for (condition, action, holds, is_public) in [
        (r#""Bool": {"aws:SecureTransport": "false"}"#, GetObject, true, true),
        (r#""Bool": {"aws:SecureTransport": [true]}"#, GetObject, false, true),
        (r#""IpAddress": {"aws:SourceIp": ["2001:db8::/32", "10.1.0.0/16"]}"#, GetObject, true, false),
        (r#""IpAddress": {"aws:SourceIp": "10.1.2.4"}"#, GetObject, false, false),
        (r#""IpAddress": {"aws:SourceIp": "0.0.0.0/0"}"#, GetObject, true, true),
        (r#""NotIpAddress": {"aws:SourceIp": "::/0"}"#, GetObject, true, true),
        (r#""NotIpAddress": {"aws:SourceIp": "10.1.2.2/31"}"#, GetObject, false, true),
        (r#""StringEquals": {"s3:prefix": ["", "a/"]}"#, ListBucket, true, true),
        (r#""StringEquals": {"s3:prefix": "a*"}"#, ListBucket, false, true),
        (r#""StringLike": {"s3:prefix": "a*"}"#, ListBucket, true, true),
        (r#""StringLike": {"s3:prefix": "a*"}"#, GetObject, false, true),
        (r#""StringNotLike": {"s3:prefix": "a*"}"#, ListBucket, false, true),
        (r#""StringNotEquals": {"s3:prefix": "a/"}"#, GetObject, true, true),
        (
            r#""StringLike": {"s3:prefix": "*"}, "Bool": {"aws:SecureTransport": true}"#,
            ListBucket,
            false,
            true,
        ),
    ] {
        let start = format!(r#"{{"Condition": {{{condition}}}, "#);
        assert_eq!(applies("{", &start, action, One("a/")), [holds; 2], "{condition}");
        assert_eq!(parse("{", &start).unwrap().is_public(), is_public, "{condition}");
    }
}

#[test]
fn a_policy_with_a_part_that_would_not_be_obeyed_is_refused() {
    let condition = |text| format!(r#"{{"Condition": {{{text}}}, "#);
    for (from, to, cause) in [
        ("Action", "NotAction", "`NotAction`"),
        ("Principal", "NotPrincipal", "`NotPrincipal`"),
        ("Allow", "allow", "`allow`"),
        ("{", r#"{"Effect": "Deny", "#, "duplicate field `Effect`"),
        (r#""*""#, r#"{"AWS": "*", "Service": "x"}"#, "only the field AWS"),
        (r#""*""#, r#"{"AWS": "arn:aws:iam::1:root"}"#, "Invalid principal"),
        (r#""*""#, r#"{"AWS": []}"#, "not be empty"),
        ("s3:*", "s3:GetObjekt", "invalid action"),
        ("b/*", "bb/*", "invalid resource"),
        ("b/*", "b/a?", "wildcard ?"),
        ("b/*", "b/${aws:username}/*", "variables"),
        ("{", &condition(r#""IpAddress": null"#), "invalid type: null"),
        ("{", &condition(r#""DateLessThan": {}"#), "`DateLessThan`"),
        ("{", &condition(r#""StringLike": {"s3:prefix": "", "aws:Referer": ""}"#), "`aws:Referer`"),
        ("{", &condition(r#""Bool": {"aws:SecureTransport": "no"}"#), "Invalid Bool"),
        ("{", &condition(r#""IpAddress": {"aws:SourceIp": "10.0.0.0/33"}"#), "Invalid IP address"),
    ] {
        let error = parse(from, to).unwrap_err();
        assert!(error.contains(cause), "{to}: {error}");
    }
    let on_bucket = parse(
        r#"*", "Resource": ["arn:aws:s3:::b", "arn:aws:s3:::b/*"]"#,
        r#"GetObject", "Resource": "arn:aws:s3:::b""#,
    );
    assert!(on_bucket.unwrap().validate().is_err());
}
