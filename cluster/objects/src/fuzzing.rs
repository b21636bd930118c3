//! Defines the fuzz target for bucket policies.

use api::ObjectAction;
use runtime::fuzz_inputs::FuzzTarget;

use crate::policy::{Keys, Policy, Requester};

/// All fuzz targets.
pub const TARGETS: [FuzzTarget; 1] = [FuzzTarget { name: "objects_policy", samples: policies, read: policy }];

fn policies() -> Vec<Vec<u8>> {
    let sample = r#"{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":["arn:aws:iam:::user/a"]},
        "Action":["s3:Get*"],"Resource":"arn:aws:s3:::b/*a*","Condition":{"NotIpAddress":{"aws:SourceIp":"10.0.0.0/8"}}},
        {"Effect":"Deny","Principal":"*","Action":"*","Resource":["arn:aws:s3:::b","arn:aws:s3:::b/a/x*"],
        "Condition":{"Bool":{"aws:SecureTransport":"false"},"StringNotLike":{"s3:prefix":["a/*"]}}}]}"#;
    vec![sample.into()]
}

/// Checks that a policy never protects a directory less than a key in that directory.
fn policy(bytes: &[u8]) -> bool {
    let Ok(policy) = Policy::parse(bytes, "b") else { return false };
    let requester = Requester { roles: &[("a", true)], address: [127, 0, 0, 1].into(), is_encrypted: false };
    let [directory, key] = [Keys::Below("a/"), Keys::One("a/x")].map(|keys| {
        [Policy::allows, Policy::denies].map(|ask| ask(&policy, requester, ObjectAction::GetObject, keys))
    });
    assert!(directory[0] <= key[0] && directory[1] >= key[1]);
    policy.validate().is_ok()
}

#[cfg(test)]
mod tests {
    #[test]
    fn damaged_inputs_cause_no_panic() {
        super::TARGETS.iter().for_each(|target| target.run(1, 2_000));
    }
}
