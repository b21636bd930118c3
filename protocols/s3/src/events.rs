//! Converts between a bucket's notification configuration and the store's rules for events.

use api::{EventKind, EventRule};

use crate::{
    error::{Outcome, invalid_argument, malformed_xml, not_implemented},
    xml::{Element, Xml},
};

const MAX_RULES: usize = 100;
/// Maximum length of a rule's id, in bytes. Each event contains the id.
const MAX_ID_BYTES: usize = 255;

/// Returns the rules in a document `NotificationConfiguration`. Their events will name `region`.
pub(crate) fn rules(root: &Element, region: &str) -> Outcome<Vec<EventRule>> {
    if root.children.len() > MAX_RULES {
        return Err(malformed_xml());
    }
    let read = |(number, element): (usize, &Element)| {
        let mut rule = rule(element)?;
        if rule.id.is_empty() {
            rule.id = format!("rule-{number}");
        }
        Ok(EventRule { region: region.to_owned(), ..rule })
    };
    (1..).zip(&root.children).map(read).collect()
}

fn rule(element: &Element) -> Outcome<EventRule> {
    let Some(kind @ ("Queue" | "Topic")) = element.name.strip_suffix("Configuration") else {
        return Err(not_implemented("other destinations of events than a Queue or a Topic"));
    };
    element.allow_only(&["Id", "Event", "Filter", kind])?;
    let id = element.text_of("Id").unwrap_or_default();
    let arn = element.required(kind)?;
    let topic = topic_in(arn).filter(|_| kind_of(arn) == kind).ok_or_else(|| {
        let service = if kind == "Queue" { "sqs" } else { "sns" };
        invalid_argument(
            kind,
            arn,
            format!("Name a topic of Kafka as arn:aws:{service}:REGION:ACCOUNT:TOPIC."),
        )
    })?;
    if id.len() > MAX_ID_BYTES {
        return Err(invalid_argument("Id", id, "An id may have 255 bytes."));
    }
    element.required("Event")?;
    let events = Vec::from_iter(element.all("Event").map(|event| event.text.clone()));
    if let Some(unknown) = events.iter().find(|event| !EventKind::ALL.iter().any(|kind| kind.matches(event)))
    {
        let message = "The event is not supported. Holdfast has s3:ObjectCreated, s3:ObjectRemoved and s3:LifecycleExpiration.";
        return Err(invalid_argument("Event", unknown, message));
    }
    let [prefix, suffix] = filter(element)?;
    let [id, arn, topic] = [id, arn, topic].map(str::to_owned);
    Ok(EventRule { id, events, prefix, suffix, arn, topic, ..EventRule::default() })
}

/// Returns the name of the topic in an ARN of Amazon's SQS or SNS, or in MinIO's `arn:minio:sqs:REGION:NAME:kafka`.
fn topic_in(arn: &str) -> Option<&str> {
    match Vec::from_iter(arn.splitn(6, ':'))[..] {
        ["arn", "aws", "sqs" | "sns", _, _, topic] | ["arn", "minio", "sqs", _, topic, "kafka"] => {
            Some(topic)
        }
        _ => None,
    }
}

fn kind_of(arn: &str) -> &'static str {
    if arn.starts_with("arn:aws:sns:") { "Topic" } else { "Queue" }
}

/// Returns the prefix and the suffix of a rule.
fn filter(element: &Element) -> Outcome<[String; 2]> {
    let mut values = [None, None];
    for filter in element.all("Filter") {
        filter.allow_only(&["S3Key"])?;
        for rule in filter.children.iter().flat_map(|key| &key.children) {
            let name = rule.required("Name")?;
            let at = ["prefix", "suffix"].iter().position(|known| known.eq_ignore_ascii_case(name));
            let Some(at) = at.filter(|at| values[*at].is_none()) else {
                return Err(invalid_argument(
                    "FilterRule.Name",
                    name,
                    "A filter may have one prefix and one suffix.",
                ));
            };
            values[at] = Some(rule.required("Value")?.to_owned());
        }
    }
    Ok(values.map(Option::unwrap_or_default))
}

pub(crate) fn xml(rules: &[EventRule]) -> Xml {
    let mut xml = Xml::new("NotificationConfiguration");
    for rule in rules {
        let kind = kind_of(&rule.arn);
        xml.nest(&format!("{kind}Configuration"), |xml| {
            xml.add("Id", &rule.id).add(kind, &rule.arn);
            rule.events.iter().for_each(|event| _ = xml.add("Event", event));
            if !(rule.prefix.is_empty() && rule.suffix.is_empty()) {
                xml.nest("Filter", |xml| _ = xml.nest("S3Key", |xml| add_filter(xml, rule)));
            }
        });
    }
    xml
}

fn add_filter(xml: &mut Xml, rule: &EventRule) {
    for (name, value) in [("prefix", &rule.prefix), ("suffix", &rule.suffix)] {
        if !value.is_empty() {
            xml.nest("FilterRule", |xml| _ = xml.add("Name", name).add("Value", value));
        }
    }
}
