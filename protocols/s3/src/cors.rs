//! Reads and writes the CORS rules of a bucket. [`protocol_common::cors`] evaluates them.

use protocol_common::cors::{CorsRule, MAX_RULES};

use crate::{
    error::{Code, Outcome, malformed_xml},
    xml::{Element, Xml},
};

pub(crate) const ROOT: &str = "CORSConfiguration";
const METHODS: [&str; 5] = ["GET", "PUT", "POST", "DELETE", "HEAD"];
/// Names of the XML elements that a rule may repeat.
const LISTS: [&str; 4] = ["AllowedOrigin", "AllowedMethod", "AllowedHeader", "ExposeHeader"];

/// Validates a CORS configuration before the bucket stores it.
pub(crate) fn check(root: &Element) -> Outcome<()> {
    root.allow_only(&["CORSRule"])?;
    if !(1..=MAX_RULES).contains(&root.children.len()) {
        return Err(malformed_xml());
    }
    for (element, rule) in root.children.iter().zip(rules(root)) {
        element.allow_only(&[&["ID", "MaxAgeSeconds"][..], &LISTS].concat())?;
        element
            .required("AllowedOrigin")
            .and(element.required("AllowedMethod"))
            .and(element.value::<u32>("MaxAgeSeconds"))?;
        if let Some(method) = rule.methods.iter().find(|method| !METHODS.contains(&method.as_str())) {
            return Err(Code::InvalidRequest.with(format!(
                "Found unsupported HTTP method in CORS config. Unsupported method is {method}"
            )));
        }
        if let Some(pattern) = rule.invalid_pattern() {
            return Err(
                Code::InvalidRequest.with(format!("{pattern:?} can not have more than one wildcard."))
            );
        }
    }
    Ok(())
}

pub(crate) fn rules(root: &Element) -> Vec<CorsRule> {
    let read = |rule: &Element| {
        let [origins, methods, allowed_headers, exposed_headers] =
            LISTS.map(|name| rule.all(name).map(|child| child.text.trim().to_owned()).collect());
        CorsRule {
            origins,
            methods,
            allowed_headers,
            exposed_headers,
            max_age_s: rule.value("MaxAgeSeconds").ok().flatten(),
        }
    };
    root.children.iter().map(read).collect()
}

pub(crate) fn document(rules: &[CorsRule]) -> String {
    let mut xml = Xml::new(ROOT);
    for CorsRule { origins, methods, allowed_headers, exposed_headers, max_age_s } in rules {
        xml.nest("CORSRule", |xml| {
            for (name, values) in LISTS.into_iter().zip([origins, methods, allowed_headers, exposed_headers])
            {
                values.iter().for_each(|value| _ = xml.add(name, value));
            }
            xml.add_some("MaxAgeSeconds", *max_age_s);
        });
    }
    xml.finish()
}
