//! Refuses a call whose names would mean something else in PostgreSQL.
//!
//! There, a function with `SECURITY DEFINER` searches the path of its caller, who can so run code as the owner.
//! Here it gets a path of its own. That is safe, but the function must not silently use another table than its author expects.

use sql_syntax::ast::QualifiedName;
use sql_types::{SqlError, SqlResult};

use super::interpreter::Interpreter;
use crate::schema::{DatabaseSchema, mentions};

impl Interpreter<'_, '_> {
    /// Returns the search path that PostgreSQL would use, if the function has got another one.
    pub(super) fn replaced_path(&self) -> Option<&[String]> {
        let sets_path = |function: &crate::schema::Function| {
            function.settings.iter().any(|(name, _)| name == "search_path")
        };
        let nesting = &self.executor.nesting;
        let of_caller = nesting.has_foreign_path.then(|| self.executor.state.search_path());
        nesting
            .replaced_path
            .or(of_caller)
            .filter(|_| !self.routine.function.as_deref().is_some_and(sets_path))
    }

    /// Works like [`Interpreter::check_names`] for the function's body. Only the first call with each path has to search.
    pub(super) fn check_names_of_body(&mut self) -> SqlResult<()> {
        let function = self.routine.function.clone().filter(|function| function.body_path.is_none());
        let (Some(function), Some(path)) = (function, self.replaced_path()) else { return Ok(()) };
        let version = self.executor.state.schema.version;
        if self
            .routine
            .checked_path
            .lock()
            .as_ref()
            .is_some_and(|known| known.0 == version && known.1 == path)
        {
            return Ok(());
        }
        let path = path.to_vec();
        self.refresh_state()?;
        self.check_names(&function.body)?;
        *self.routine.checked_path.lock() = Some((version, path));
        Ok(())
    }

    /// Fails if `text` has a name that both search paths find, but in different namespaces.
    pub(super) fn check_names(&self, text: &str) -> SqlResult<()> {
        let Some(replaced) = self.replaced_path() else { return Ok(()) };
        let (schema, text) = (&*self.state().schema, text.to_lowercase());
        let unqualified = QualifiedName::new(None, String::new(), 0);
        let paths =
            [replaced, self.state().search_path()].map(|path| schema.namespaces_for(&unqualified, path));

        for (namespace, name, is_function) in names(schema) {
            if !paths[0].contains(&namespace) || !mentions(&text, name, false) {
                continue;
            }
            let has_name = |oid: &&u32| names(schema).any(|other| other == (**oid, name, is_function));
            if let [Some(theirs), Some(own)] = paths.each_ref().map(|path| path.iter().find(has_name))
                && theirs != own
                && !(is_function && crate::schema::is_temporary(*theirs))
            {
                let what = format_args!(
                    "finding \"{name}\" by the caller's search path in a function of another user"
                );
                return Err(SqlError::unsupported(what).with_hint("Give the function SET search_path."));
            }
        }
        Ok(())
    }
}

/// Lists the namespace and the name of each definition, with `true` for a function.
fn names(schema: &DatabaseSchema) -> impl Iterator<Item = (u32, &str, bool)> {
    let tables = schema.tables.values().map(|own| (own.namespace, &*own.name, false));
    let sequences = schema.sequences.values().map(|own| (own.namespace, &*own.name, false));
    let types = schema.types.values().map(|own| (own.namespace, &*own.name, false));
    tables
        .chain(sequences)
        .chain(types)
        .chain(schema.functions.values().map(|own| (own.namespace, &*own.name, true)))
}
