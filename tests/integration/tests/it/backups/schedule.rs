//! Tests that a repeated `holdfast backup start` keeps the options, and deletes no points without consent.

use serde_json::{Value, json};

use crate::harness::{
    Server,
    backups::{BackupTarget, check_exit},
    cluster::LIMIT,
    eventually, http,
    users::operate,
};

fn post_start(node: &Server, body: &Value) -> (u16, String) {
    let (body, request) = (body.to_string(), ("POST", "/backup/start"));
    let headers = [("x-holdfast-order", "1"), ("Content-Length", &body.len().to_string())];
    eventually("the node answers", LIMIT, || {
        http::request_with_body(node.http(), request, &headers, &body).ok()
    })
}

#[test]
#[ignore = "cargo xtask test --more"]
fn options_that_are_not_given_stay() {
    let mut node = Server::start("backup-repeated");
    let target = BackupTarget::directory(&node.scratch().join("target"));
    let options = "every 1h, kept for 365d";
    target.make_point(&node, &["--every", "1h", "--keep", "365d", "--plaintext"]);
    check_exit(&target.start(&node, &[]), 0, options);
    for _ in 0..2 {
        operate(&node, &["backup", "stop"]);
    }
    node.kill();
    node.restart();
    check_exit(&target.start(&node, &[]), 0, options);
    assert_eq!(post_start(&node, &json!({ "url": target.url })).0, 200);
    for option in ["--keep", "--every"] {
        check_exit(&target.start(&node, &[option, "10"]), 2, "with a unit");
    }
    check_exit(&target.start(&node, &["--plaintext=false"]), 65, "not all encrypted");
    assert!(operate(&node, &["status", "--wait", "60"]).contains(options));
    check_exit(&target.start(&node, &["--keep", "2d"]), 0, "every 1h, kept for 2d");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_change_that_deletes_points_needs_consent() {
    let node = Server::start("backup-consent");
    let [target, other] = ["target", "other"].map(|name| BackupTarget::directory(&node.scratch().join(name)));
    let [_, last] = [(); 2].map(|()| target.make_point(&node, &["--every", "1h", "--plaintext"]));
    let points = target.points();
    let count = format!(" {} restore points", points.len());
    check_exit(&target.start(&node, &["--keep", "1s"]), 65, &count);
    let (status, said) = post_start(&node, &json!({ "url": target.url, "keep_s": 1 }));
    assert!(status == 400 && said.contains(&count), "{said}");
    operate(&node, &["backup", "stop"]);
    check_exit(&target.start(&node, &["--keep", "1s"]), 65, "--yes");
    other.make_point(&node, &["--keep", "1s"]);
    check_exit(&target.start(&node, &[]), 65, &count);
    assert_eq!(target.points(), points);

    check_exit(&target.start(&node, &["--every", "1s", "--yes"]), 0, &count);
    eventually("the points expire", LIMIT, || (target.points().first()?.time > last).then_some(()));
    target.make_point(&node, &[]);
}
