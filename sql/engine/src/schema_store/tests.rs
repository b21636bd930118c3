//! Pins the stored form of definitions, which later versions must still read.

use sql_types::SqlType;

use super::*;
use crate::access::{Access, Grants, Holder, Privilege};
use crate::schema::{
    Check, Column, ColumnDefault, ForeignKey, ForeignKeyAction, Index, IndexKind, IndexValue, IndexedColumn,
    StorageId,
};
use crate::stored_expression::{Piece, StoredExpression};

/// Asserts that the value and `golden` convert to each other. Bytes other than letters and `_` appear in
/// hexadecimal.
fn assert_stored_as<T: Serialize + DeserializeOwned + PartialEq + std::fmt::Debug>(value: &T, golden: &str) {
    let bytes = encode(value).unwrap();
    let is_plain = |byte: &u8| byte.is_ascii_alphabetic() || *byte == b'_';
    let words =
        bytes.chunk_by(|left, right| is_plain(left) == is_plain(right)).map(|run| match is_plain(&run[0]) {
            true => String::from_utf8(run.to_vec()).unwrap(),
            false => run.iter().map(|byte| format!("{byte:02x}")).collect(),
        });
    assert_eq!(words.collect::<Vec<_>>().join(" "), golden);
    assert_eq!(&decode::<T>(&bytes).unwrap(), value);
}

fn storage(number: u64) -> StorageId {
    StorageId { database: 1, owner: 2, number }
}

fn text(text: &str) -> StoredExpression {
    StoredExpression(vec![Piece::Text(text.into())])
}

#[test]
fn expressions_keep_their_stored_form() {
    let pieces = vec![
        Piece::Optional('('),
        Piece::Column(1),
        Piece::Type(SqlType::INT4, -1),
        Piece::Value(SqlType::BOOL, vec![2]),
    ];
    assert_stored_as(
        &IndexValue::Expression(StoredExpression(pieces), SqlType::INT4),
        "81aa Expression 929481a8 Optional a12881a6 Column 0181a4 Type 9217ff81a5 Value 9210910217",
    );
}

#[test]
fn databases_and_namespaces_keep_their_stored_form() {
    assert_stored_as(
        &Database { oid: 7, name: "d".into(), ..Database::default() },
        "82a3 oid 07a4 name a1 d",
    );
    assert_stored_as(
        &Header { version: 1, next_oid: 2, has_new_public: false },
        "82a7 version 01a8 next_oid 02",
    );
    let namespace = Namespace { oid: 7, name: "n".into(), comment: Some("c".into()), ..Namespace::default() };
    assert_stored_as(
        &Definition::Namespace(Cow::Owned(namespace)),
        "81a9 Namespace 83a3 oid 07a4 name a1 n a7 comment a1 c",
    );
}

#[test]
fn sequences_keep_their_stored_form() {
    let sequence = Sequence {
        oid: 1,
        namespace: 2,
        name: "s".into(),
        storage: storage(3),
        sql_type: SqlType::INT8,
        start: 4,
        first: 5,
        increment: -1,
        min: 0,
        max: 6,
        cycles: true,
        is_bit_reversed: false,
        skipped: None,
        cache: None,
        owner: Some((7, 8)),
        comment: None,
        access: Default::default(),
    };
    assert_stored_as(
        &Definition::Sequence(Cow::Owned(sequence)),
        "81a8 Sequence 8da3 oid 01a9 namespace 02a4 name a1 s a7 storage 83a8 database 01a5 owner 02a6 \
         number 03a8 sql_type 14a5 start 04a5 first 05a9 increment ffa3 min 00a3 max 06a6 cycles c3a5 \
         owner 920708a7 comment c0",
    );
}

#[test]
fn tables_keep_their_stored_form() {
    let table = Table {
        column_order: Vec::new(),
        is_populated: None,
        partition_of: None,
        partitioning: None,
        row_security: Default::default(),
        oid: 1,
        namespace: 2,
        name: "t".into(),
        storage: storage(3),
        triggers: Vec::new(),
        columns: vec![Column {
            name: "a".into(),
            sql_type: SqlType::INT4,
            modifier: -1,
            domain: None,
            collation: None,
            is_not_null: true,
            is_dropped: false,
            default: ColumnDefault::Null,
            is_commit_timestamp: false,
            is_hidden: false,
            missing_value: Some(vec![1, 2]),
            comment: None,
        }],
        indexes: vec![Index {
            operators: Vec::new(),
            is_building: false,
            method: None,
            has_no_entries: false,
            is_managed: false,
            constraint_comment: None,
            parent: None,
            oid: 4,
            name: "i".into(),
            kind: IndexKind::Unique,
            nulls_are_equal: false,
            deferral: None,
            columns: vec![IndexedColumn {
                value: IndexValue::Column(0),
                collation: None,
                operator_class: None,
                is_descending: true,
                nulls_first: false,
            }],
            included: Vec::new(),
            predicate: None,
            follows_collations: false,
            storage: Some(storage(5)),
            comment: None,
        }],
        checks: vec![Check {
            oid: 6,
            name: "c".into(),
            expression: text("e"),
            is_not_valid: false,
            comment: None,
        }],
        foreign_keys: vec![ForeignKey {
            is_interleave: false,
            is_not_valid: false,
            oid: 7,
            name: "f".into(),
            columns: vec![0],
            parent: 1,
            parent_columns: vec![0],
            parent_index: 4,
            on_delete: ForeignKeyAction::Cascade,
            on_update: ForeignKeyAction::NoAction,
            deferral: None,
            comment: None,
        }],
        has_disabled_triggers: false,
        is_invoker: false,
        is_barrier: false,
        row_deletion: None,
        change_stream: None,
        watchers: Vec::new(),
        query: None,
        updatable_columns: None,
        on_commit: None,
        comment: None,
        access: Default::default(),
    };
    assert_stored_as(
        &Definition::Table(Cow::Owned(table)),
        "81a5 Table 89a3 oid 01a9 namespace 02a4 name a1 t a7 storage 83a8 database 01a5 owner 02a6 \
         number 03a7 columns 9188a4 name a1 a a8 sql_type 17a8 modifier ffab is_not_null c3aa is_dropped \
         c2a7 default a4 Null ad missing_value 920102a7 comment c0a7 indexes 9186a3 oid 04a4 name a1 i a4 \
         kind a6 Unique a7 columns 9183a5 value 81a6 Column 00ad is_descending c3ab nulls_first c2a7 \
         storage 83a8 database 01a5 owner 02a6 number 05a7 comment c0a6 checks 9184a3 oid 06a4 name a1 c \
         aa expression 9181a4 Text a1 e a7 comment c0ac foreign_keys 9189a3 oid 07a4 name a1 f a7 columns \
         9100a6 parent 01ae parent_columns 9100ac parent_index 04a9 on_delete a7 Cascade a9 on_update a8 \
         NoAction a7 comment c0a7 comment c0",
    );
}

#[test]
fn variants_keep_their_stored_form() {
    let defaults = [
        ColumnDefault::Expression(text("e")),
        ColumnDefault::Sequence(1),
        ColumnDefault::Identity { sequence: 2, is_always: true },
        ColumnDefault::Generated(text("g")),
    ];
    let kinds = [IndexKind::Plain, IndexKind::UniqueConstraint(3), IndexKind::PrimaryKey(4)];
    let actions = [ForeignKeyAction::Restrict, ForeignKeyAction::SetNull, ForeignKeyAction::SetDefault];
    assert_stored_as(
        &(defaults, kinds, actions),
        "939481aa Expression 9181a4 Text a1 e 81a8 Sequence 0181a8 Identity 82a8 sequence 02a9 is_always \
         c381a9 Generated 9181a4 Text a1 g 93a5 Plain 81b0 UniqueConstraint 0381aa PrimaryKey 0493a8 \
         Restrict a7 SetNull aa SetDefault",
    );
}

#[test]
fn damaged_definitions_are_reported() {
    assert_eq!(decode::<Definition<'_>>(b"\x81\xa5Table").unwrap_err().code, SqlState::DATA_CORRUPTED);
}

#[test]
fn grants_keep_their_stored_form() {
    use Privilege::{Delete, Insert, Select, Update, Usage};
    let grants = Grants(vec![
        (Holder::Public, [Insert].into()),
        (Holder::DatabaseOwner, [Select, Update, Delete, Usage].into()),
    ]);
    assert_stored_as(
        &Access { owner: Holder::Role(core_types::RoleId(7)), grants: Some(grants) },
        "82a5 owner 81a4 Role 07a6 grants 9292a6 Public 91a6 Insert 92ad DatabaseOwner 94a6 Select a6 Update a6 Delete a5 Usage",
    );
}
