//! Floating-point numbers as Java prints them.

/// Formats a number like `Double.toString`.
pub fn double(value: f64) -> String {
    match value.abs() {
        0.0 | 1e-3..1e7 => format!("{value:?}"),
        _ => {
            let text = format!("{value:E}");
            match text.split_once('E') {
                Some((digits, power)) if !digits.contains('.') => format!("{digits}.0E{power}"),
                _ => text,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_look_as_in_java() {
        let numbers = [1000.0, 0.5, 1e7, 1_048_576.0, 10_485_760.0, 1e-4].map(double);
        assert_eq!(numbers, ["1000.0", "0.5", "1.0E7", "1048576.0", "1.048576E7", "1.0E-4"]);
    }
}
