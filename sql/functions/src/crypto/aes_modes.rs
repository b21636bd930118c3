//! `encrypt` and `decrypt` with AES in the modes CBC and ECB, and the mode CFB that OpenPGP uses.

use aes::cipher::{BlockDecrypt, BlockEncrypt, KeyInit};
use aes::{Aes128, Aes192, Aes256};
use sql_types::{Datum, SqlError, SqlResult, check_value_size, count_steps};

use super::hashes::failure;
use crate::call::FunctionCall;
use crate::errors::invalid_parameter;

pub(super) const BLOCK_BYTES: usize = 16;

type Block = [u8; BLOCK_BYTES];

/// Changes a block in place. It encrypts if its second argument is true, and decrypts otherwise.
type BlockCipher = dyn Fn(&mut Block, bool);

pub(super) struct Aes(Box<BlockCipher>);

impl Aes {
    /// Appends zeros to the key until it has 16, 24 or 32 bytes. Further bytes are ignored.
    pub(super) fn new(key: &[u8]) -> Self {
        fn with_key<Cipher: KeyInit + BlockEncrypt + BlockDecrypt + 'static>(key: &[u8]) -> Aes {
            let cipher = Cipher::new(&key.iter().copied().chain([0; 32]).take(Cipher::key_size()).collect());
            Aes(Box::new(move |block, encrypts| match encrypts {
                true => cipher.encrypt_block(block[..].as_mut().into()),
                false => cipher.decrypt_block(block[..].as_mut().into()),
            }))
        }
        match key.len() {
            ..=16 => with_key::<Aes128>(key),
            17..=24 => with_key::<Aes192>(key),
            _ => with_key::<Aes256>(key),
        }
    }

    /// Encrypts or decrypts in the mode CFB, with zeros as the initial vector.
    pub(super) fn apply_feedback(&self, data: &mut [u8], encrypts: bool) -> SqlResult<()> {
        let mut feedback = Block::default();
        for block in data.chunks_mut(BLOCK_BYTES) {
            count_steps(8)?;
            (self.0)(&mut feedback, true);
            for (byte, stream) in block.iter_mut().zip(&mut feedback) {
                let changed = *byte ^ *stream;
                (*stream, *byte) = (if encrypts { changed } else { *byte }, changed);
            }
        }
        Ok(())
    }
}

/// The arguments of `encrypt` and its siblings, other than the data.
struct Method {
    aes: Aes,
    /// The initial vector of the mode CBC.
    chain: Option<Block>,
    has_padding: bool,
}

impl Method {
    /// Reads the key, the optional initial vector, and a type such as `aes-cbc/pad:pkcs`.
    fn of(call: &FunctionCall<'_>) -> SqlResult<Self> {
        let name = call.text(call.values.len() - 1)?.to_ascii_lowercase();
        let (cipher, padding) = name.split_once("/pad:").unwrap_or((&name, "pkcs"));
        let (algorithm, mode) = cipher.split_once('-').unwrap_or((cipher, "cbc"));
        if matches!(algorithm, "bf" | "blowfish" | "des" | "3des" | "des3" | "cast5") {
            return Err(SqlError::unsupported(format_args!("the cipher {algorithm}")));
        }
        if !matches!((algorithm, mode, padding), ("aes" | "rijndael", "cbc" | "ecb", "pkcs" | "none")) {
            return Err(invalid_parameter(format!("Cannot use \"{name}\": No such cipher algorithm")));
        }
        let given = if call.values.len() > 3 { call.bytes(2)? } else { &[] };
        let chain =
            (mode == "cbc").then(|| std::array::from_fn(|place| given.get(place).copied().unwrap_or(0)));
        Ok(Self { aes: Aes::new(call.bytes(1)?), chain, has_padding: padding == "pkcs" })
    }

    fn apply(mut self, data: &mut [u8], encrypts: bool) -> SqlResult<()> {
        let (blocks, []) = data.as_chunks_mut::<BLOCK_BYTES>() else {
            return Err(failure("Data not a multiple of block size"));
        };
        for block in blocks {
            count_steps(8)?;
            let (input, chain) = (*block, self.chain.unwrap_or_default());
            let mix =
                |block: &mut Block| block.iter_mut().zip(chain).for_each(|(byte, other)| *byte ^= other);
            if encrypts {
                mix(block);
                (self.aes.0)(block, true);
            } else {
                (self.aes.0)(block, false);
                mix(block);
            }
            self.chain = self.chain.and(Some(if encrypts { *block } else { input }));
        }
        Ok(())
    }
}

pub(super) fn encrypt(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (method, mut data) = (Method::of(call)?, call.bytes(0)?.to_vec());
    if method.has_padding {
        let count = BLOCK_BYTES - data.len() % BLOCK_BYTES;
        check_value_size(data.len() + count)?;
        data.resize(data.len() + count, count as u8);
    }
    method.apply(&mut data, true).map(|()| Datum::bytes(data))
}

pub(super) fn decrypt(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (method, mut data) = (Method::of(call)?, call.bytes(0)?.to_vec());
    let has_padding = method.has_padding;
    method.apply(&mut data, false)?;
    let count = if has_padding { data.last().copied().unwrap_or(0) } else { 0 };
    if has_padding
        && !((1..=BLOCK_BYTES).contains(&count.into()) && data.ends_with(&vec![count; count.into()]))
    {
        return Err(failure("decrypt error: Decryption failed"));
    }
    Ok(Datum::bytes(&data[..data.len() - usize::from(count)]))
}
