//! Parses the statements that create, drop and describe objects, except for the definitions of tables.

use sql_types::{SqlError, SqlResult, SqlState};

use crate::ast::{
    CommentTarget, CreateIndex, CreateView, ExclusionClause, Expr, ExprKind, IndexedColumn, NamedDefinition,
    QualifiedName, RelationKind, SchemaStatement, TEMPORARY_NAMESPACE, ViewOptions,
};
use crate::parser::Parser;

/// Lists the kinds of objects that are not supported.
#[rustfmt::skip]
const MISSING_OBJECTS: &[&str] = &[
    "access method", "cast", "conversion",
    "default conversion", "event trigger", "extension",
    "foreign data wrapper", "foreign table", "group", "language", "large object",
    "operator", "owned", "procedural language", "publication",
    "recursive view", "role", "rule", "server", "statistics", "subscription", "system",
    "tablespace", "text search", "transform", "trusted", "type", "user mapping", "user",
];

/// Returns the value of an option that is on or off.
pub(super) fn boolean_option(text: &str) -> Option<bool> {
    match text.to_ascii_lowercase().as_str() {
        "on" | "true" | "1" => Some(true),
        "off" | "false" | "0" => Some(false),
        _ => None,
    }
}

impl Parser<'_> {
    pub(super) fn parse_schema_statement(&mut self) -> SqlResult<SchemaStatement> {
        match self.advance() {
            "create" => self.parse_create(),
            "alter" if matches!(self.peek(), "type" | "domain") => self.parse_alter_type(),
            "alter" if self.peek() == "policy" => self.parse_alter_policy(),
            "alter" => self.parse_alter(),
            "drop" => self.parse_drop(),
            "truncate" => self.parse_truncate(),
            "refresh" => self.parse_refresh(),
            _ => self.parse_comment(),
        }
    }

    /// Reports the next kind of object as unsupported, or a syntax error if PostgreSQL has no such kind.
    pub(super) fn unknown_object(&self, prefix: &str) -> SqlError {
        self.refuse_any(prefix, MISSING_OBJECTS).err().unwrap_or_else(|| self.syntax_error())
    }

    pub(crate) fn parse_if_not_exists(&mut self) -> SqlResult<bool> {
        let is_present = self.eat_phrase("if not");
        if is_present {
            self.expect("exists")?;
        }
        Ok(is_present)
    }

    /// Parses an optional `CASCADE` or `RESTRICT`, and returns true for the first.
    pub(super) fn parse_cascade(&mut self) -> bool {
        !self.eat("restrict") && self.eat("cascade")
    }

    pub(crate) fn parse_relation_kind(&mut self) -> Option<RelationKind> {
        if self.eat_phrase("materialized view") {
            return Some(RelationKind::MaterializedView);
        }
        let kind = match self.peek() {
            "table" => RelationKind::Table,
            "view" => RelationKind::View,
            "index" => RelationKind::Index,
            "sequence" => RelationKind::Sequence,
            _ => return None,
        };
        self.skip(1);
        Some(kind)
    }

    fn parse_create(&mut self) -> SqlResult<SchemaStatement> {
        let is_replacing = self.eat_clause("or", "replace")?;
        let is_temporary = matches!(self.peek(), "temp" | "temporary" | "local" | "global");
        if is_temporary {
            self.skip(usize::from(matches!(self.peek(), "local" | "global")));
            if !self.eat("temp") {
                self.expect("temporary")?;
            }
        }
        // `UNLOGGED` is ignored: it allows a crash to lose data, but does not require that.
        let is_unlogged = !is_temporary && !self.is_spanner() && self.eat("unlogged");
        match self.peek() {
            "view" if !is_unlogged => self.parse_create_view(is_replacing, is_temporary),
            "function" | "procedure" if !is_unlogged && !is_temporary => {
                self.parse_create_function(is_replacing)
            }
            "aggregate" if !is_unlogged && !is_temporary => self.parse_create_aggregate(is_replacing),
            "trigger" | "constraint" if !is_unlogged && !is_temporary => {
                self.parse_create_trigger(is_replacing)
            }
            _ if is_replacing => Err(self.unknown_object("CREATE ")),
            "table" => self.parse_create_table(is_temporary),
            "sequence" => {
                self.skip(1);
                let if_not_exists = self.parse_if_not_exists()?;
                let name = self.parse_new_name(is_temporary)?;
                let options = self.parse_sequence_options(false)?;
                Ok(SchemaStatement::CreateSequence { name, if_not_exists, options })
            }
            _ if is_temporary => Err(self.unknown_object("CREATE TEMPORARY ")),
            "index" | "unique" if !is_unlogged => self.parse_create_index(),
            "policy" if !is_unlogged => self.parse_create_policy(),
            "materialized" if !is_unlogged => {
                self.expect_phrase("materialized view")?;
                let (if_not_exists, name) = (self.parse_if_not_exists()?, self.parse_object_name()?);
                self.parse_create_table_as(name, if_not_exists, true)
            }
            "type" if !is_unlogged => self.parse_create_type(),
            "domain" if !is_unlogged => self.parse_create_domain(),
            "extension" if !is_unlogged => self.parse_create_extension(),
            "collation" if !is_unlogged => self.parse_create_collation(),
            "schema" if !is_unlogged => self.parse_create_schema(),
            "database" if !is_unlogged => self.parse_create_database(),
            _ => Err(self.unknown_object("CREATE ")),
        }
    }

    /// Parses the name of a new relation, and gives a temporary one its namespace.
    pub(super) fn parse_new_name(&mut self, is_temporary: bool) -> SqlResult<QualifiedName> {
        let mut name = self.parse_object_name()?;
        if is_temporary
            && !name.schema.get_or_insert(TEMPORARY_NAMESPACE.to_owned()).starts_with(TEMPORARY_NAMESPACE)
        {
            let message = "cannot create temporary relation in non-temporary schema";
            return Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, message).at(name.position));
        }
        Ok(name)
    }

    fn parse_create_view(&mut self, may_replace: bool, is_temporary: bool) -> SqlResult<SchemaStatement> {
        self.expect("view")?;
        let (name, columns) = (self.parse_new_name(is_temporary)?, self.parse_optional_names()?);
        let options =
            self.eat("with").then(|| self.parse_view_options(true)).transpose()?.unwrap_or_default();
        let (is_invoker, is_barrier) =
            (self.parse_is_invoker()? || options.is_invoker == Some(true), options.is_barrier == Some(true));
        self.expect("as")?;
        let query = self.parse_query()?;
        self.refuse("with", "WITH CHECK OPTION")?;
        Ok(SchemaStatement::CreateView(CreateView {
            name,
            may_replace,
            columns,
            query,
            is_invoker,
            is_barrier,
            text: None,
        }))
    }

    /// Parses the options of a view in parentheses. One without a value gets `default`.
    pub(super) fn parse_view_options(&mut self, default: bool) -> SqlResult<ViewOptions> {
        let mut options = ViewOptions::default();
        self.parse_enclosed_list(|parser| {
            let option = match parser.peek() {
                "security_invoker" => &mut options.is_invoker,
                "security_barrier" => &mut options.is_barrier,
                _ => return Err(parser.unsupported("this option of a view")),
            };
            parser.skip(1);
            let value = parser.eat("=").then(|| parser.parse_option_value()).transpose()?;
            *option = Some(
                value
                    .map_or(Some(default), |text| boolean_option(&text))
                    .ok_or_else(|| parser.syntax_error())?,
            );
            Ok(())
        })?;
        Ok(options)
    }

    fn parse_refresh(&mut self) -> SqlResult<SchemaStatement> {
        self.expect_phrase("materialized view")?;
        let (is_concurrent, name) = (self.eat("concurrently"), self.parse_object_name()?);
        Ok(SchemaStatement::Refresh { name, is_concurrent, with_data: self.parse_with_data()? })
    }

    fn parse_create_collation(&mut self) -> SqlResult<SchemaStatement> {
        self.expect("collation")?;
        let (if_not_exists, name) = (self.parse_if_not_exists()?, self.parse_object_name()?);
        self.refuse("from", "CREATE COLLATION with FROM")?;
        let mut is_of_icu = false;
        let options = self.parse_enclosed_list(|parser| {
            let option = parser.parse_label()?;
            parser.expect("=")?;
            match (option.as_str(), parser.parse_option_value()?) {
                ("locale", locale) => Ok(Some(locale)),
                ("provider", provider) if matches!(provider.as_str(), "icu" | "libc") => {
                    is_of_icu = provider == "icu";
                    Ok(None)
                }
                ("deterministic", value) if boolean_option(&value) == Some(true) => Ok(None),
                (_, value) => Err(parser.unsupported(format!("a collation with {option} = {value}"))),
            }
        })?;
        let missing =
            || SqlError::new(SqlState::INVALID_OBJECT_DEFINITION, "parameter \"locale\" must be specified");
        let locale = options.into_iter().flatten().last().ok_or_else(missing)?;
        Ok(SchemaStatement::CreateCollation { name, if_not_exists, locale, is_of_icu })
    }

    fn parse_create_extension(&mut self) -> SqlResult<SchemaStatement> {
        self.expect("extension")?;
        let (if_not_exists, name) = (self.parse_if_not_exists()?, self.parse_name()?);
        self.eat("with");
        let schema = self.eat("schema").then(|| self.parse_name()).transpose()?;
        self.refuse("version", "a version of an extension")?;
        self.eat("cascade");
        Ok(SchemaStatement::CreateExtension { name, if_not_exists, schema })
    }

    fn parse_create_schema(&mut self) -> SqlResult<SchemaStatement> {
        self.expect("schema")?;
        let if_not_exists = self.parse_if_not_exists()?;
        let name = (self.peek() != "authorization").then(|| self.parse_name()).transpose()?;
        let owner = self.eat("authorization").then(|| self.parse_role_name()).transpose()?;
        self.refuse_any("CREATE SCHEMA with ", &["create", "grant"])?;
        Ok(SchemaStatement::CreateSchema { name, if_not_exists, owner })
    }

    /// Parses `CREATE DATABASE`. It accepts only the options that equal the defaults of this server.
    fn parse_create_database(&mut self) -> SqlResult<SchemaStatement> {
        self.expect("database")?;
        let name = self.parse_name()?;
        self.eat("with");
        let (mut owner, mut has_c_locale) = (None, false);
        while !self.is_at_statement_end() {
            let position = self.position();
            self.refuse_any("CREATE DATABASE with ", &["connection limit"])?;
            let option = self.parse_name()?;
            self.eat("=");
            if self.eat("default") {
                continue;
            } else if option == "owner" {
                owner = Some(self.parse_role_name()?);
                continue;
            }
            match (option.as_str(), self.parse_option_value()?.as_str()) {
                ("encoding", encoding) => Self::check_encoding(encoding, position)?,
                ("locale" | "lc_ctype", "C" | "POSIX") => has_c_locale = true,
                ("template", "template0" | "template1")
                | ("locale_provider", "libc")
                | ("locale" | "lc_collate" | "lc_ctype", "C" | "POSIX" | "C.UTF-8" | "C.utf8") => {}
                (option, value) => {
                    let feature = format!("CREATE DATABASE with {} {value}", option.to_ascii_uppercase());
                    return Err(SqlError::unsupported(feature).at(position));
                }
            }
        }
        Ok(SchemaStatement::CreateDatabase { name, is_googlesql: false, owner, has_c_locale })
    }

    /// Refuses every encoding but UTF-8.
    pub(super) fn check_encoding(name: &str, position: usize) -> SqlResult<()> {
        match name.to_ascii_lowercase().replace(['-', '_'], "").as_str() {
            "utf8" | "unicode" => Ok(()),
            _ => Err(SqlError::unsupported(format_args!("encoding \"{name}\"")).at(position)),
        }
    }

    fn parse_index_method(&mut self) -> SqlResult<Option<String>> {
        Ok(self.eat("using").then(|| self.parse_name()).transpose()?.filter(|method| method != "btree"))
    }

    fn parse_indexed_column(&mut self) -> SqlResult<IndexedColumn> {
        let (value, operator_class) = self.parse_index_key()?;
        let is_descending = self.parse_is_descending();
        Ok(IndexedColumn {
            value,
            operator_class,
            is_descending,
            nulls_first: self.parse_nulls_first(is_descending),
        })
    }

    fn parse_included(&mut self) -> SqlResult<Vec<String>> {
        if self.eat("include") { self.parse_enclosed_list(Self::parse_name) } else { Ok(Vec::new()) }
    }

    /// Parses what follows `EXCLUDE`.
    pub(super) fn parse_exclusion(&mut self) -> SqlResult<ExclusionClause> {
        let method = self.parse_index_method()?;
        let columns = self.parse_enclosed_list(|parser| {
            let column = parser.parse_indexed_column()?;
            parser.expect("with")?;
            let (position, symbol) = (parser.position(), parser.parse_symbol()?);
            match symbol.as_str() {
                "=" | "<>" | "&&" | "-|-" => Ok((column, symbol)),
                _ => Err(SqlError::unsupported("this operator in an exclusion constraint").at(position)),
            }
        })?;
        let included = self.parse_included()?;
        self.parse_storage_parameters()?;
        let predicate = self.eat("where").then(|| self.parse_enclosed_expr().map(Box::new)).transpose()?;
        Ok(ExclusionClause { method, columns, included, predicate })
    }

    fn parse_create_index(&mut self) -> SqlResult<SchemaStatement> {
        let is_unique = self.eat("unique");
        self.expect("index")?;
        let is_concurrent = self.eat("concurrently");
        let if_not_exists = self.parse_if_not_exists()?;
        let name = if if_not_exists || self.peek() != "on" { Some(self.parse_name()?) } else { None };
        self.expect("on")?;
        let table = self.parse_table_name()?;
        let method = self.parse_index_method()?;
        let columns = self.parse_enclosed_list(Self::parse_indexed_column)?;
        let included = self.parse_included()?;
        let nulls_are_equal = self.parse_nulls_are_equal()?;
        self.parse_storage_parameters()?;
        if !self.eat_phrase("tablespace pg_default") {
            self.eat_phrase("tablespace \"pg_default\"");
        }
        self.refuse("tablespace", "TABLESPACE")?;
        let parent = (self.is_spanner() && self.eat_clause("interleave", "in")?)
            .then(|| self.parse_object_name())
            .transpose()?;
        let predicate = self.parse_expr_after("where")?.map(Box::new);
        let index = CreateIndex {
            name,
            table,
            is_unique,
            nulls_are_equal,
            is_concurrent,
            if_not_exists,
            method,
            columns,
            included,
            predicate,
            parent,
        };
        Ok(SchemaStatement::CreateIndex(index))
    }

    /// Parses a column or an expression of an index or of `ON CONFLICT`, and its operator class.
    pub(super) fn parse_index_key(&mut self) -> SqlResult<(Expr, Option<String>)> {
        let position = self.position();
        let mut value = if self.peek() == "(" {
            self.parse_enclosed_expr()?
        } else if self.is_at_keyword_call() {
            self.parse_keyword_call()?
        } else if matches!(self.peek_at(1), "(" | ".") {
            let (first, second) =
                (self.parse_label()?, self.eat(".").then(|| self.parse_label()).transpose()?);
            let (schema, name) = second.map_or((None, first.clone()), |name| (Some(first), name));
            self.parse_call(QualifiedName::new(schema, name, position))?
        } else {
            Expr { kind: ExprKind::Column(vec![self.parse_name()?]), position }
        };
        if self.peek() == "collate" {
            let position = self.position();
            value = Expr {
                kind: ExprKind::Collate { operand: Box::new(value), name: self.parse_collation()? },
                position,
            };
        }
        if !self.is_name_at(0) || self.peek() == "nulls" {
            return Ok((value, None));
        }
        let class = self.parse_object_name()?.name;
        if self.peek() == "(" {
            self.parse_tuning_parameters()?;
        }
        Ok((value, Some(class)))
    }

    fn parse_drop(&mut self) -> SqlResult<SchemaStatement> {
        if let Some(kind) = self.parse_relation_kind() {
            let is_concurrent = kind == RelationKind::Index && self.eat("concurrently");
            let if_exists = self.eat_phrase("if exists");
            let names = self.parse_list(Self::parse_object_name)?;
            Ok(SchemaStatement::Drop { kind, is_concurrent, names, if_exists, cascade: self.parse_cascade() })
        } else if self.is_at_routine_word() {
            self.parse_drop_function()
        } else if self.peek() == "policy" {
            self.parse_drop_policy()
        } else if self.peek() == "trigger" {
            self.parse_drop_trigger()
        } else if matches!(self.peek(), "type" | "domain") {
            let is_domain = self.advance() == "domain";
            let if_exists = self.eat_phrase("if exists");
            let names = self.parse_list(Self::parse_object_name)?;
            Ok(SchemaStatement::DropType { is_domain, names, if_exists, cascade: self.parse_cascade() })
        } else if self.eat("schema") {
            let if_exists = self.eat_phrase("if exists");
            let names = self.parse_list(Self::parse_name)?;
            Ok(SchemaStatement::DropSchema { names, if_exists, cascade: self.parse_cascade() })
        } else if self.eat("extension") {
            let (if_exists, names) = (self.eat_phrase("if exists"), self.parse_list(Self::parse_name)?);
            self.parse_cascade();
            Ok(SchemaStatement::DropExtension { names, if_exists })
        } else if self.eat("collation") {
            let if_exists = self.eat_phrase("if exists");
            let names = self.parse_list(Self::parse_object_name)?;
            Ok(SchemaStatement::DropCollation { names, if_exists, cascade: self.parse_cascade() })
        } else if self.eat("database") {
            let if_exists = self.eat_phrase("if exists");
            let name = self.parse_name()?;
            let is_forced = self.eat_phrase("with ( force )") || self.eat_phrase("( force )");
            Ok(SchemaStatement::DropDatabase { name, if_exists, is_forced })
        } else {
            Err(self.unknown_object("DROP "))
        }
    }

    fn parse_truncate(&mut self) -> SqlResult<SchemaStatement> {
        self.eat("table");
        let tables = self.parse_list(Self::parse_table_name)?;
        let restart_identity =
            !self.eat_clause("continue", "identity")? && self.eat_clause("restart", "identity")?;
        Ok(SchemaStatement::Truncate { tables, restart_identity, cascade: self.parse_cascade() })
    }

    fn parse_comment(&mut self) -> SqlResult<SchemaStatement> {
        self.expect("on")?;
        let target = if let Some(kind) = self.parse_relation_kind() {
            CommentTarget::Object(NamedDefinition::Relation(kind, self.parse_object_name()?))
        } else if self.eat("column") {
            let (table, column) = self.parse_table_and_column()?;
            CommentTarget::Column { table, column }
        } else if self.eat("constraint") {
            let constraint = self.parse_name()?;
            self.expect("on")?;
            if self.is_name_at(1) && self.peek() == "domain" {
                return Err(self.unsupported("a comment on a constraint of a domain"));
            }
            CommentTarget::Constraint { table: self.parse_object_name()?, constraint }
        } else if self.eat("schema") {
            CommentTarget::Object(NamedDefinition::Schema(self.parse_name()?))
        } else if self.eat("database") {
            CommentTarget::Object(NamedDefinition::Database(self.parse_name()?))
        } else if self.is_at_routine_word() {
            let word = self.parse_routine_word();
            CommentTarget::Object(NamedDefinition::Function(self.parse_function_name(word)?))
        } else if self.eat("trigger") {
            let trigger = self.parse_name()?;
            self.expect("on")?;
            CommentTarget::Trigger { table: self.parse_object_name()?, trigger }
        } else if self.eat("policy") {
            let policy = self.parse_name()?;
            self.expect("on")?;
            CommentTarget::Policy { table: self.parse_object_name()?, policy }
        } else if self.eat("type") || self.eat("domain") {
            CommentTarget::Object(NamedDefinition::Type(self.parse_object_name()?))
        } else if self.eat("extension") {
            CommentTarget::Extension(self.parse_name()?)
        } else {
            return Err(self.unknown_object("COMMENT ON "));
        };
        self.expect("is")?;
        let text = if self.eat("null") { None } else { Some(self.parse_string()?) };
        Ok(SchemaStatement::Comment { target, text: text.filter(|text| !text.is_empty()) })
    }
}
