//! The setting `DateStyle`: the text format of dates and timestamps, and the order of day and month.

use std::fmt;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum DateFormat {
    #[default]
    Iso,
    Sql,
    Postgres,
    German,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum DateOrder {
    #[default]
    Mdy,
    Dmy,
    Ymd,
}

/// The default is `ISO, MDY`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DateStyle {
    pub(crate) format: DateFormat,
    pub(crate) order: DateOrder,
}

impl DateStyle {
    /// Returns this style with the parts that a list such as `SQL, DMY` names. Returns `None` if the list is wrong.
    pub fn changed_by(self, list: &str) -> Option<DateStyle> {
        let (mut format, mut order) = (None, None);
        for word in list.split(',').filter(|_| !list.trim().is_empty()) {
            let has_conflict = match word.trim().trim_matches('"').to_ascii_lowercase().as_str() {
                "iso" => set(&mut format, DateFormat::Iso),
                "sql" => set(&mut format, DateFormat::Sql),
                "postgres" | "postgresql" => set(&mut format, DateFormat::Postgres),
                "german" => set(&mut format, DateFormat::German),
                "mdy" | "us" | "noneuro" | "noneuropean" => set(&mut order, DateOrder::Mdy),
                "dmy" | "euro" | "european" => set(&mut order, DateOrder::Dmy),
                "ymd" => set(&mut order, DateOrder::Ymd),
                other => other != "default",
            };
            if has_conflict {
                return None;
            }
        }
        let kept = if list.to_ascii_lowercase().contains("default") { DateStyle::default() } else { self };
        let implied = (format == Some(DateFormat::German)).then_some(DateOrder::Dmy);
        Some(DateStyle {
            format: format.unwrap_or(kept.format),
            order: order.or(implied).unwrap_or(kept.order),
        })
    }
}

/// Sets a part of the style, and returns whether that part was already set to a different value.
fn set<T: Copy + PartialEq>(part: &mut Option<T>, value: T) -> bool {
    part.replace(value).is_some_and(|earlier| earlier != value)
}

impl fmt::Display for DateStyle {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let format = ["ISO", "SQL", "Postgres", "German"][self.format as usize];
        write!(out, "{format}, {}", ["MDY", "DMY", "YMD"][self.order as usize])
    }
}
