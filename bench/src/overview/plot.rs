//! Draws the ratios of the CPU times as bars.

/// The width of the labels and that of the longest bar, in pixels.
const LABELS: f64 = 230.0;
const BARS: f64 = 440.0;

/// Draws a bar for each label and ratio.
pub(super) fn svg(all: &[(&str, f64)]) -> String {
    let unit = BARS / all.iter().map(|row| row.1).fold(1.0, f64::max);
    let bottom = 44 + 24 * all.len();
    let one = LABELS + unit;
    let bar = |(top, &(label, ratio)): (usize, &(&str, f64))| {
        let baseline = top + 13;
        let colour = if ratio <= 1.0 { "#2563a8" } else { "#c2691d" };
        format!(
            r##"<text x="{}" y="{baseline}" text-anchor="end">{label}</text>
<rect x="{LABELS}" y="{top}" width="{:.0}" height="17" fill="{colour}"/>
<text x="{:.0}" y="{baseline}" stroke="#fff" stroke-width="5" paint-order="stroke">{ratio:.2}</text>
"##,
            LABELS - 10.0,
            ratio * unit,
            LABELS + ratio * unit + 6.0,
        )
    };
    format!(
        r##"<svg xmlns="http://www.w3.org/2000/svg" width="740" height="{}" font-family="sans-serif" font-size="13" fill="#222">
<rect width="100%" height="100%" rx="6" fill="#fff"/>
<text x="16" y="24" font-weight="bold">Server CPU time for an operation: Holdfast ÷ original (less is better)</text>
<path d="M{one:.0} 38V{bottom}" stroke="#999" stroke-dasharray="3"/>
<text x="{one:.0}" y="{}" text-anchor="middle">original = 1</text>
{}</svg>
"##,
        bottom + 28,
        bottom + 16,
        String::from_iter((44..).step_by(24).zip(all).map(bar)),
    )
}
