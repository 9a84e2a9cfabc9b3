//! Parses request heads strictly, before anything acts on them. It refuses everything that two
//! parsers could read differently, as request smuggling relies on that.
//!
//! The scanner reads every byte once, however the head arrives. It keeps only how the body is
//! framed.

mod field;

use field::FramingField;

/// The longest head, including the request line.
pub(crate) const MAX_HEAD_BYTES: usize = 32 * 1024;
/// The longest request line.
const MAX_LINE_BYTES: usize = 8 * 1024;
/// The maximum number of header fields.
pub(crate) const MAX_FIELDS: usize = 256;
/// The start of the HTTP/2 preface.
const PREFACE: &[u8] = b"PRI * HTTP/2.0";

/// The result of a scan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ScanResult {
    /// The head is incomplete.
    Partial,
    /// There is an empty line before the head.
    EmptyLine,
    /// A whole head.
    Request(RequestHead),
    /// The HTTP/2 preface.
    Http2,
    /// The request is refused, and the connection closes.
    Refused(RequestRejection),
}

/// The framing of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RequestHead {
    /// The length of the head, including the final empty line.
    pub(crate) len: usize,
    /// The framing of the body.
    pub(crate) body: BodyFraming,
    /// Whether the client asks for an upgrade.
    pub(crate) upgrade: bool,
    /// The position of the version's last digit, if it is an HTTP/1 version after 1.1. Such a
    /// request is handled as 1.1 (RFC 9110, section 2.5).
    pub(crate) later_version: Option<usize>,
}

/// The framing of a body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum BodyFraming {
    /// A fixed length.
    Length(u64),
    /// Chunked.
    Chunked,
}

/// Why a request is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RequestRejection {
    pub(crate) status: u16,
    /// The reason, for the log and the client.
    pub(crate) reason: &'static str,
}

/// The state of a partial head.
#[derive(Debug, Default)]
pub(crate) struct HeadScanner {
    /// The start of the incomplete line.
    line: usize,
    /// The end of the bytes that were searched for a line end.
    searched: usize,
    fields: usize,
    /// Whether the request line ends without a carriage return, as those of small devices do.
    has_bare_line_feeds: bool,
    http_1_0: bool,
    later_version: Option<usize>,
    host: bool,
    length: Option<u64>,
    chunked: bool,
    upgrade: bool,
}

impl HeadScanner {
    /// Continues the scan. `bytes` are all bytes since the start of the head.
    pub(crate) fn scan(&mut self, bytes: &[u8]) -> ScanResult {
        self.scan_lines(bytes).unwrap_or_else(ScanResult::Refused)
    }

    fn scan_lines(&mut self, bytes: &[u8]) -> Result<ScanResult, RequestRejection> {
        while let Some(end) = bytes[self.searched..].iter().position(|byte| *byte == b'\n') {
            let end = self.searched + end;
            let first = self.line == 0;
            let line = self.strip_line_end(&bytes[self.line..end])?;
            self.line = end + 1;
            self.searched = end + 1;
            if self.line > MAX_HEAD_BYTES {
                return refuse(431, "the head is too long");
            }
            match line {
                [] if first => return Ok(ScanResult::EmptyLine),
                PREFACE if first => return Ok(ScanResult::Http2),
                line if first => self.request_line(line)?,
                [] => return self.complete(),
                line => self.field(line)?,
            }
        }
        self.searched = bytes.len();
        match bytes.len() {
            len if self.line == 0 && len > MAX_LINE_BYTES => refuse(414, "the request line is too long"),
            len if len > MAX_HEAD_BYTES => refuse(431, "the head is too long"),
            _ => Ok(ScanResult::Partial),
        }
    }

    /// All lines must end alike. Otherwise a proxy in front may have taken two of them for one.
    fn strip_line_end<'a>(&mut self, line: &'a [u8]) -> Result<&'a [u8], RequestRejection> {
        let stripped = line.strip_suffix(b"\r");
        if self.line == 0 && !line.is_empty() {
            self.has_bare_line_feeds = stripped.is_none();
        }
        if stripped.is_none() != self.has_bare_line_feeds {
            return refuse(400, "some lines end without a carriage return");
        }
        Ok(stripped.unwrap_or(line))
    }

    fn request_line(&mut self, line: &[u8]) -> Result<(), RequestRejection> {
        if line.len() > MAX_LINE_BYTES {
            return refuse(414, "the request line is too long");
        }
        let mut words = line.split(|byte| *byte == b' ');
        let (Some(method), Some(target), Some(version), None) =
            (words.next(), words.next(), words.next(), words.next())
        else {
            return refuse(400, "malformed request line");
        };
        if !field::is_token(method) || target.is_empty() || target.iter().any(u8::is_ascii_control) {
            return refuse(400, "invalid characters in the request line");
        }
        self.http_1_0 = match version {
            b"HTTP/1.1" => false,
            b"HTTP/1.0" => true,
            [b'H', b'T', b'T', b'P', b'/', b'1', b'.', b'2'..=b'9'] => {
                self.later_version = Some(line.len() - 1);
                false
            }
            _ => return refuse(400, "unsupported HTTP version"),
        };
        Ok(())
    }

    fn field(&mut self, line: &[u8]) -> Result<(), RequestRejection> {
        self.fields += 1;
        if self.fields > MAX_FIELDS {
            return refuse(431, "too many header fields");
        }
        match field::parse(line)? {
            FramingField::Host if self.host => return refuse(400, "more than one Host"),
            FramingField::Host => self.host = true,
            FramingField::ContentLength(_) if self.length.is_some() => {
                return refuse(400, "more than one Content-Length");
            }
            FramingField::ContentLength(length) => self.length = Some(length),
            FramingField::Chunked if self.chunked => return refuse(400, "more than one Transfer-Encoding"),
            FramingField::Chunked => self.chunked = true,
            FramingField::Upgrade => self.upgrade = true,
            FramingField::Other => {}
        }
        Ok(())
    }

    fn complete(&self) -> Result<ScanResult, RequestRejection> {
        if self.chunked && self.length.is_some() {
            return refuse(400, "both Content-Length and Transfer-Encoding");
        }
        if self.chunked && self.http_1_0 {
            return refuse(400, "Transfer-Encoding in HTTP/1.0");
        }
        if !self.host && !self.http_1_0 {
            return refuse(400, "missing Host header");
        }
        let body =
            if self.chunked { BodyFraming::Chunked } else { BodyFraming::Length(self.length.unwrap_or(0)) };
        let upgrade = self.upgrade;
        let later_version = self.later_version;
        Ok(ScanResult::Request(RequestHead { len: self.line, body, upgrade, later_version }))
    }
}

fn refuse<T>(status: u16, reason: &'static str) -> Result<T, RequestRejection> {
    Err(RequestRejection { status, reason })
}

#[cfg(test)]
mod tests;
