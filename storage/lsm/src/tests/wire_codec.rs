//! Property tests of the encoding of read requests and raw answers.

use core_types::{Decoder, Encoder, PagePosition};
use proptest::prelude::*;

use super::{any::*, subject::memory};
use crate::{RawPage, ReadSpec};

proptest! {
    #[test]
    #[ignore = "cargo xtask test --more"]
    fn encoding_round_trips_and_truncated_input_fails(
        mutations in mutations(),
        spec in spec(),
        after in prop::option::of((key(), prop::option::of(clustering()))),
        limit_rows in prop_oneof![Just(usize::MAX), 0usize..5],
    ) {
        let after = after.map(|(key, clustering)| PagePosition { key, clustering });
        let spec = ReadSpec { after, limit_rows, ..spec };
        let mut store = memory();
        mutations.iter().for_each(|mutation| store.apply(mutation));
        let page = store.read_raw(&spec);

        let mut out = Encoder::new();
        spec.encode(&mut out);
        let spec_bytes = out.len();
        page.encode(&mut out);
        let bytes = out.into_vec();
        let mut reader = Decoder::new(&bytes);
        prop_assert_eq!(ReadSpec::decode(&mut reader), Ok(spec));
        prop_assert_eq!(RawPage::decode(&mut reader), Ok(page));
        prop_assert!(reader.is_empty());
        for len in 0..spec_bytes {
            prop_assert!(ReadSpec::decode(&mut Decoder::new(&bytes[..len])).is_err());
        }
        for len in spec_bytes..bytes.len() {
            prop_assert!(RawPage::decode(&mut Decoder::new(&bytes[spec_bytes..len])).is_err());
        }
    }
}
