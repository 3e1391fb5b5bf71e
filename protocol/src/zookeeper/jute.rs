//! Jute, ZooKeeper's encoding: big-endian integers, and buffers and lists that begin with their
//! length (−1 for null).

/// A message that ends early, or has a string that is not UTF-8.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the message is not in ZooKeeper's format")]
pub struct Malformed;

/// Reads the fields of a message. It never allocates memory for a length that the message merely
/// declares.
#[derive(Debug)]
pub struct Reader<'a>(pub &'a [u8]);

impl<'a> Reader<'a> {
    /// Reads a boolean.
    pub fn flag(&mut self) -> Result<bool, Malformed> {
        self.array().map(|[byte]: [u8; 1]| byte != 0)
    }

    /// Reads a 32-bit integer.
    pub fn int(&mut self) -> Result<i32, Malformed> {
        self.array().map(i32::from_be_bytes)
    }

    /// Reads a 64-bit integer.
    pub fn long(&mut self) -> Result<i64, Malformed> {
        self.array().map(i64::from_be_bytes)
    }

    /// Reads a buffer, which may be null.
    pub fn buffer(&mut self) -> Result<Option<&'a [u8]>, Malformed> {
        let Ok(length) = usize::try_from(self.int()?) else { return Ok(None) };
        let (buffer, rest) = self.0.split_at_checked(length).ok_or(Malformed)?;
        self.0 = rest;
        Ok(Some(buffer))
    }

    /// Reads a string. Null is read as an empty string.
    pub fn string(&mut self) -> Result<&'a str, Malformed> {
        str::from_utf8(self.buffer()?.unwrap_or_default()).map_err(|_| Malformed)
    }

    /// Reads a list of strings. Null is read as an empty list.
    pub fn strings(&mut self) -> Result<Vec<&'a str>, Malformed> {
        let mut strings = Vec::new();
        for _ in 0..self.int()? {
            strings.push(self.string()?);
        }
        Ok(strings)
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], Malformed> {
        let (array, rest) = self.0.split_first_chunk::<N>().ok_or(Malformed)?;
        self.0 = rest;
        Ok(*array)
    }
}

/// Builds a message from its fields.
#[derive(Debug, Default)]
#[must_use]
pub struct Writer(Vec<u8>);

impl Writer {
    /// Appends a boolean.
    pub fn flag(mut self, value: bool) -> Self {
        self.0.push(value.into());
        self
    }

    /// Appends a 32-bit integer.
    pub fn int(mut self, value: i32) -> Self {
        self.0.extend(value.to_be_bytes());
        self
    }

    /// Appends a 64-bit integer.
    pub fn long(mut self, value: i64) -> Self {
        self.0.extend(value.to_be_bytes());
        self
    }

    /// Appends a buffer, which may be null.
    pub fn buffer(self, value: Option<&[u8]>) -> Self {
        let Some(bytes) = value else { return self.int(-1) };
        let mut writer = self.length(bytes.len());
        writer.0.extend_from_slice(bytes);
        writer
    }

    /// Appends a string.
    pub fn string(self, value: &str) -> Self {
        self.buffer(Some(value.as_bytes()))
    }

    /// Appends a list of strings.
    pub fn strings(self, values: &[String]) -> Self {
        values.iter().fold(self.length(values.len()), |writer, value| writer.string(value))
    }

    /// Returns the message, preceded by its length.
    pub fn into_frame(self) -> Vec<u8> {
        Self::default().buffer(Some(self.0.as_slice())).0
    }

    pub(super) fn length(self, length: usize) -> Self {
        self.int(i32::try_from(length).expect("a message is smaller than 2 GiB"))
    }
}
