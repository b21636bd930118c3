//! Collects the sentences that describe a run. A search makes none, because it tries millions of steps.

use std::fmt;

pub(crate) struct Story(pub(crate) Option<String>);

impl Story {
    pub(crate) fn tell(&mut self, sentence: fmt::Arguments<'_>) {
        if let Some(text) = &mut self.0 {
            text.push_str(&format!("{sentence}\n"));
        }
    }
}
