//! The figures of a link as text.

/// `12 B`, `1.5 MiB`, `120 KiB`.
pub fn bytes(count: u64) -> String {
    let (shift, unit) = match count.checked_ilog2() {
        Some(30..) => (30, "GiB"),
        Some(20..) => (20, "MiB"),
        Some(10..) => (10, "KiB"),
        _ => return format!("{count} B"),
    };
    format!("{} {unit}", short(count as f64 / f64::from(1 << shift)))
}

/// `0.4 ms`, `85 ms`.
pub fn round_trip(micros: u64) -> String {
    format!("{} ms", short(micros.max(100) as f64 / 1000.0))
}

fn short(number: f64) -> String {
    format!("{number:.*}", usize::from(number < 10.0))
}
