//! Parses the statements that define triggers.

use sql_types::SqlResult;

use crate::{
    ast::{
        AlterTableAction, CreateTrigger, SchemaStatement, TriggerAction, TriggerChoice, TriggerEvent,
        TriggerStatement, TriggerTiming,
    },
    lexer::TokenKind,
    parser::{Parser, invalid, set_once},
};

/// The phrases that switch a trigger, each with its letter in `pg_trigger`.
const SWITCHES: [(&str, char); 4] = [
    ("enable trigger", 'O'),
    ("enable always trigger", 'A'),
    ("enable replica trigger", 'R'),
    ("disable trigger", 'D'),
];

impl Parser<'_> {
    pub(super) fn parse_create_trigger(&mut self, may_replace: bool) -> SqlResult<SchemaStatement> {
        let is_constraint = self.eat("constraint");
        self.expect("trigger")?;
        let name = self.parse_name()?;
        let timing = if !is_constraint && self.eat("before") {
            TriggerTiming::Before
        } else if !is_constraint && self.eat_phrase("instead of") {
            TriggerTiming::InsteadOf
        } else {
            self.expect("after").map(|()| TriggerTiming::After)?
        };
        let (events, columns) = self.parse_events()?;
        self.expect("on")?;
        let table = self.parse_object_name()?;
        self.refuse("from", "a constraint trigger with FROM")?;
        let deferral = if is_constraint { self.parse_deferral()? } else { None };
        let mut transition_tables = [None, None];
        if !is_constraint && self.eat("referencing") {
            while let Some(place) = ["old table", "new table"].iter().position(|words| self.eat_phrase(words))
            {
                let position = self.position();
                self.eat("as");
                set_once(&mut transition_tables[place], self.parse_name()?, position)?;
            }
        }
        let mut is_for_each_row = false;
        if self.eat("for") {
            self.eat("each");
            is_for_each_row = self.eat("row") || self.expect("statement").map(|()| false)?;
        }
        let condition = self.eat("when").then(|| self.parse_enclosed_expr()).transpose()?;
        self.expect("execute")?;
        if !self.eat("procedure") {
            self.expect("function")?;
        }
        let function = self.parse_object_name()?;
        let argument = |parser: &mut Self| match parser.kind() {
            TokenKind::Word(_) => parser.parse_label(),
            _ => parser.parse_option_value(),
        };
        self.expect("(")?;
        // PostgreSQL's grammar also accepts a comma before the first argument.
        let arguments =
            if self.eat(",") || self.peek() != ")" { self.parse_list(argument)? } else { Vec::new() };
        self.expect(")")?;
        let create = CreateTrigger {
            may_replace,
            is_constraint,
            timing,
            events,
            columns,
            deferral,
            transition_tables,
            is_for_each_row,
            condition,
            function,
            arguments,
        };
        Ok(SchemaStatement::Trigger(TriggerStatement {
            name,
            table,
            action: TriggerAction::Create(Box::new(create)),
        }))
    }

    /// Parses a list such as `INSERT OR UPDATE OF a, b`, and returns its events and its columns.
    fn parse_events(&mut self) -> SqlResult<(Vec<TriggerEvent>, Vec<String>)> {
        let (mut events, mut columns) = (Vec::new(), Vec::new());
        while events.is_empty() || self.eat("or") {
            let event = match self.peek() {
                "insert" => TriggerEvent::Insert,
                "delete" => TriggerEvent::Delete,
                "update" => TriggerEvent::Update,
                "truncate" => TriggerEvent::Truncate,
                _ => return Err(self.syntax_error()),
            };
            if events.contains(&event) {
                return Err(invalid("duplicate trigger events specified", self.position()));
            }
            self.skip(1);
            events.push(event);
            if event == TriggerEvent::Update && self.eat("of") {
                columns = self.parse_list(Self::parse_name)?;
            }
        }
        Ok((events, columns))
    }

    pub(super) fn parse_alter_trigger(&mut self) -> SqlResult<SchemaStatement> {
        self.expect("trigger")?;
        self.parse_trigger_name(|parser| {
            parser.expect_phrase("rename to").and_then(|()| parser.parse_name().map(TriggerAction::Rename))
        })
    }

    pub(super) fn parse_drop_trigger(&mut self) -> SqlResult<SchemaStatement> {
        self.expect("trigger")?;
        let if_exists = self.eat_phrase("if exists");
        self.parse_trigger_name(|parser| {
            parser.parse_cascade();
            Ok(TriggerAction::Drop { if_exists })
        })
    }

    /// Parses `name ON table`, and then the action.
    fn parse_trigger_name(
        &mut self,
        action: impl FnOnce(&mut Self) -> SqlResult<TriggerAction>,
    ) -> SqlResult<SchemaStatement> {
        let name = self.parse_name()?;
        self.expect("on")?;
        let table = self.parse_object_name()?;
        Ok(SchemaStatement::Trigger(TriggerStatement { name, table, action: action(self)? }))
    }

    /// Parses `ENABLE TRIGGER` or `DISABLE TRIGGER`, if one of them is next.
    pub(super) fn parse_trigger_switch(&mut self) -> SqlResult<Option<AlterTableAction>> {
        let Some((_, firing)) = SWITCHES.into_iter().find(|(words, _)| self.eat_phrase(words)) else {
            return Ok(None);
        };
        let choice = if self.eat("all") {
            TriggerChoice::All
        } else if self.eat("user") {
            TriggerChoice::User
        } else {
            TriggerChoice::Named(self.parse_name()?)
        };
        Ok(Some(AlterTableAction::SetTriggers { choice, firing }))
    }
}
