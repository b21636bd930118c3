//! Reads and writes ACLs, and the settings of a bucket that concern them. The only ACL besides `private` is `public-read`.

use api::{ObjectOwnership, PublicAccessBlock};

use crate::{
    error::{Code, Failure, Outcome, invalid_argument, malformed_xml},
    request::Request,
    response::{add_owner, is_owner},
    xml::{Element, Xml},
};

pub(crate) const PUBLIC_READ: &str = "public-read";
const EVERYBODY: &str = "http://acs.amazonaws.com/groups/global/AllUsers";
const GRANTEE: &str = "Grantee xmlns:xsi=\"http://www.w3.org/2001/XMLSchema-instance\" xsi:type=";
/// Names of the XML elements for the four settings of a [`PublicAccessBlock`], in the order of its fields.
const BLOCKS: [&str; 4] =
    ["BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets"];

pub(crate) fn unsupported() -> Failure {
    Code::AccessControlListNotSupported
        .with("Holdfast supports only the ACLs private and, on objects, public-read. Use `holdfast grant`, or a bucket policy.")
}

/// Returns the bucket's name for [`api::ObjectDescription::public_in`] if the request has
/// `x-amz-acl: public-read`.
pub(crate) fn public_in(request: &Request) -> Option<String> {
    (request.header("x-amz-acl") == Some(PUBLIC_READ)).then(|| request.name.bucket.clone())
}

/// Returns whether an `AccessControlPolicy` lets everybody read.
/// Fails for any other grant, except grants to the owner.
pub(crate) fn is_public(root: &Element) -> Outcome<bool> {
    let mut is_public = false;
    for grant in &root.child("AccessControlList").ok_or_else(malformed_xml)?.children {
        let of_grantee = |name| grant.child("Grantee").and_then(|grantee| grantee.text_of(name));
        if of_grantee("URI") == Some(EVERYBODY) && grant.text_of("Permission") == Some("READ") {
            is_public = true;
        } else if !of_grantee("ID").is_some_and(is_owner) {
            return Err(unsupported());
        }
    }
    Ok(is_public)
}

pub(crate) fn xml(is_public: bool) -> Xml {
    let mut xml = Xml::new("AccessControlPolicy");
    add_owner(&mut xml, "Owner").nest("AccessControlList", |xml| {
        xml.nest("Grant", |xml| {
            _ = add_owner(xml, &format!("{GRANTEE}\"CanonicalUser\"")).add("Permission", "FULL_CONTROL")
        });
        if is_public {
            xml.nest("Grant", |xml| {
                xml.nest(&format!("{GRANTEE}\"Group\""), |xml| _ = xml.add("URI", EVERYBODY))
                    .add("Permission", "READ");
            });
        }
    });
    xml
}

pub(crate) fn ownership_named(name: &str) -> Outcome<ObjectOwnership> {
    use ObjectOwnership::{BucketOwnerEnforced, BucketOwnerPreferred, ObjectWriter};
    let found = [BucketOwnerEnforced, BucketOwnerPreferred, ObjectWriter]
        .into_iter()
        .find(|it| format!("{it:?}") == name);
    found.ok_or_else(|| invalid_argument("ObjectOwnership", name, "Invalid object ownership"))
}

/// Reads a document `PublicAccessBlockConfiguration`.
pub(crate) fn block_in(root: &Element) -> Outcome<PublicAccessBlock> {
    root.allow_only(&BLOCKS)?;
    let is_set = |at: usize| root.value(BLOCKS[at]).map(|value| value == Some(true));
    Ok(PublicAccessBlock {
        blocks_acls: is_set(0)?,
        ignores_acls: is_set(1)?,
        blocks_policy: is_set(2)?,
        restricts_policy: is_set(3)?,
    })
}

pub(crate) fn block_xml(block: PublicAccessBlock) -> Xml {
    let mut xml = Xml::new("PublicAccessBlockConfiguration");
    let values = [block.blocks_acls, block.ignores_acls, block.blocks_policy, block.restricts_policy];
    BLOCKS.into_iter().zip(values).for_each(|(name, value)| _ = xml.add(name, value));
    xml
}
