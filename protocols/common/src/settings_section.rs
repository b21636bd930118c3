//! Reads the values of one section of the settings into the fields that have their defaults.

use std::fmt::Debug;

use core_types::Error;
use serde::de::DeserializeOwned;

/// The values that a user has set in one section of the settings, such as `[cql]`.
#[derive(Clone, Debug)]
pub struct SettingsSection {
    name: &'static str,
    /// Values that were not read yet.
    values: toml::Table,
    /// Keys that were asked for.
    known: Vec<&'static str>,
}

impl SettingsSection {
    /// Removes the section `name` from all settings. A missing section has no values.
    ///
    /// # Errors
    /// `Invalid` if `name` is a single value.
    pub fn take(all: &mut toml::Table, name: &'static str) -> Result<SettingsSection, Error> {
        let values = match all.remove(name) {
            None => toml::Table::new(),
            Some(toml::Value::Table(values)) => values,
            Some(_) => return Err(Error::invalid(format!("{name} must be a section"))),
        };
        Ok(SettingsSection { name, values, known: Vec::new() })
    }

    /// Returns the value of `key`, or `None` if the user has not set it.
    ///
    /// # Errors
    /// `Invalid` if the value has another type, or if `is_allowed` rejects it.
    pub fn get<T: DeserializeOwned + Debug>(
        &mut self,
        key: &'static str,
        is_allowed: impl Fn(&T) -> bool,
    ) -> Result<Option<T>, Error> {
        self.known.push(key);
        let Some(value) = self.values.remove(key) else { return Ok(None) };
        let section = self.name;
        let wrong_type =
            |error: toml::de::Error| Error::invalid(format!("{section}.{key}: {}", error.message()));
        let value: T = value.try_into().map_err(wrong_type)?;
        if !is_allowed(&value) {
            return Err(Error::invalid(format!(
                "{section}.{key} = {value:?} is out of its range (docs/settings.md)"
            )));
        }
        Ok(Some(value))
    }

    /// Stores the value of `key` in `setting`, if the user has set it. Fails like [`SettingsSection::get`].
    pub fn read<T: DeserializeOwned + Debug>(
        &mut self,
        key: &'static str,
        setting: &mut T,
        is_allowed: impl Fn(&T) -> bool,
    ) -> Result<(), Error> {
        if let Some(value) = self.get(key, is_allowed)? {
            *setting = value;
        }
        Ok(())
    }

    /// Works like [`SettingsSection::read`], for a value that is one of several words.
    pub fn read_choice<T: Copy>(
        &mut self,
        key: &'static str,
        setting: &mut T,
        choices: &[(&str, T)],
    ) -> Result<(), Error> {
        let Some(word) = self.get::<String>(key, any_value)? else { return Ok(()) };
        let Some((_, chosen)) = choices.iter().find(|(choice, _)| *choice == word) else {
            let words: Vec<&str> = choices.iter().map(|(choice, _)| *choice).collect();
            return Err(Error::invalid(format!(
                "{}.{key} = {word:?} is not one of: {}",
                self.name,
                words.join(", ")
            )));
        };
        *setting = *chosen;
        Ok(())
    }

    /// Ends the reading.
    ///
    /// # Errors
    /// `Invalid` if the user has set a key that nobody has read.
    pub fn finish(self) -> Result<(), Error> {
        let Some(key) = self.values.keys().next() else { return Ok(()) };
        let (section, known) = (self.name, self.known.join(", "));
        Err(Error::invalid(format!("{section}.{key} is unknown; this section has: {known}")))
    }
}

/// Returns the condition that a value is from `least` to `most`.
pub fn within<T: PartialOrd>(least: T, most: T) -> impl Fn(&T) -> bool {
    move |given| (&least..=&most).contains(&given)
}

/// The condition that accepts every value.
pub fn any_value<T>(_: &T) -> bool {
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<(u32, bool), String> {
        let (mut count, mut is_fast) = (5, false);
        let mut all = text.parse().expect("valid TOML");
        let read = SettingsSection::take(&mut all, "s").and_then(|mut section| {
            section.read("count", &mut count, within(1, 9))?;
            section.read_choice("speed", &mut is_fast, &[("slow", false), ("fast", true)])?;
            section.finish()
        });
        read.map(|()| (count, is_fast)).map_err(|error| error.message.into())
    }

    #[test]
    fn values_replace_defaults_and_errors_name_the_setting() {
        assert_eq!(read(""), Ok((5, false)));
        assert_eq!(read("s = { count = 9, speed = 'fast' }"), Ok((9, true)));
        for (text, expected) in [
            ("s = 1", "s must be a section"),
            ("s.count = 10", "s.count = 10 is out of its range"),
            ("s.count = -1", "s.count: invalid value"),
            ("s.count = 'many'", "s.count: invalid type"),
            ("s.speed = 'warp'", "s.speed = \"warp\" is not one of: slow, fast"),
            ("s.cont = 1", "s.cont is unknown; this section has: count, speed"),
        ] {
            assert!(read(text).is_err_and(|error| error.starts_with(expected)), "{:?}", read(text));
        }
    }
}
