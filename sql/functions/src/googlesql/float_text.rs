//! Writes floating-point numbers in the notations of C's `printf`.

/// Writes a number with few digits if they identify it, and else with more digits.
pub(super) fn float_text(value: f64, is_float32: bool) -> String {
    if !value.is_finite() {
        return value.to_string().to_ascii_lowercase();
    }
    let identifies = |text: &String| {
        if is_float32 { text.parse() == Ok(value as f32) } else { text.parse() == Ok(value) }
    };
    let precisions: &[usize] = if is_float32 { &[6, 8, 9] } else { &[15, 17] };
    precisions.iter().map(|digits| general(value, *digits)).find(identifies).unwrap_or_default()
}

/// Splits the output of Rust's notation `e` into the mantissa and the exponent.
pub(super) fn split_exponent(text: &str) -> (&str, i32) {
    let (mantissa, exponent) = text.split_once('e').unwrap_or((text, "0"));
    (mantissa, exponent.parse().unwrap_or(0))
}

/// Writes a finite number as `%g` does, with at most `digits` significant digits.
pub(super) fn general(value: f64, digits: usize) -> String {
    let trim = |text: &str| {
        if text.contains('.') { text.trim_end_matches('0').trim_end_matches('.') } else { text }.to_owned()
    };
    let decimals = digits.saturating_sub(1);
    let scientific = format!("{value:.decimals$e}");
    let (mantissa, exponent) = split_exponent(&scientific);
    if (-4..=decimals as i32).contains(&exponent) {
        trim(&format!("{value:.*}", (decimals as i32 - exponent) as usize))
    } else {
        format!("{}e{exponent:+03}", trim(mantissa))
    }
}
