//! Applies the effects of a statement's last run to the session and its transaction.

use std::sync::Arc;

use sql_types::SqlResult;

use super::{SqlSession, boxing::boxed};
use crate::{
    executor::{Effects, RareEffects},
    kept_cursors::duplicate_cursor,
    results::Notice,
};

/// Memory of waiting notices beyond which the session drops further ones.
const MAX_NOTICE_BYTES: usize = 4 << 20;

impl SqlSession {
    /// Applies the effects of a complete statement. Its locks are taken already.
    pub(super) async fn apply(&mut self, mut effects: Effects) -> SqlResult<()> {
        if let Some(changes) = effects.take_row_changes()
            && let Some(open) = &mut self.block().open
        {
            open.writer.add_row_changes(changes);
        }

        if let Some(rare) = effects.rare.take() {
            boxed(|| self.apply_rare(rare)).await?;
        }

        let settings = std::mem::take(&mut *self.state.deferred_settings.lock());
        for (name, value, is_local) in settings {
            self.change_variables(|variables| variables.set_text(&name, Some(&value), is_local))?;
        }
        Ok(())
    }

    async fn apply_rare(&mut self, effects: Box<RareEffects>) -> SqlResult<()> {
        let services = self.services.clone();
        if !effects.deferred_checks.is_empty() {
            self.block().deferred_checks.add(effects.deferred_checks, &services.memory)?;
        }
        self.add_notices(effects.notices);
        effects.audited.into_iter().for_each(|description| self.state.rights.report_change(description));
        effects
            .notifications
            .into_iter()
            .try_for_each(|notification| self.block().notifications.add(notification, &services.memory))?;
        if let Some(schema) = effects.schema {
            self.state.schema = schema;
            boxed(|| self.protect_used_definitions()).await?;
        }
        for oid in effects.closed_tables {
            boxed(|| self.mark_as_locked(oid)).await?;
        }
        if let Some(role_changes) = effects.role_changes {
            self.state.role_changes = role_changes;
        }
        if let Some(cursors) = effects.cursors {
            self.cursors
                .keys()
                .find(|name| cursors.columns(name).is_some())
                .map_or(Ok(()), |name| Err(duplicate_cursor(name)))?;
            self.state.cursors = cursors;
        }
        self.state.new_labels.extend(effects.new_labels);
        if let Some(modes) = effects.constraint_modes {
            self.state.constraint_modes = modes;
        }
        for subscription in effects.subscriptions {
            match subscription {
                (true, Some(channel)) => boxed(|| self.listen(&channel)).await?,
                (_, channel) => self.unlisten(channel.as_deref()),
            }
        }
        if let Some(values) = effects.sequence_values {
            self.sequence_values = Some(Arc::new(values));
        }
        for (sequence, number, is_used) in effects.set_values {
            self.seen.lacks_commit = true;
            boxed(|| self.engine.sequences.set(&self.client, &sequence, number, is_used)).await?;
        }
        Ok(())
    }

    /// Keeps notices for the client. A procedure that commits in a loop cannot collect any number of them.
    pub(super) fn add_notices(&mut self, notices: Vec<Notice>) {
        let bytes: usize = if notices.is_empty() {
            0
        } else {
            self.notices.iter().map(|notice| 256 + notice.error.message.len()).sum()
        };
        if bytes < MAX_NOTICE_BYTES {
            self.notices.extend(notices);
        }
    }
}
