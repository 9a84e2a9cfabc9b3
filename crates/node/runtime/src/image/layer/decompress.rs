//! Decompresses gzip and zstd, which it detects by the first bytes. Zeros may follow either, as bsdtar and tapes add them.
//!
//! A zstd frame chooses the size of its decoder's window: a few kilobytes can fill 128 MiB, the most that
//! libzstd allows. Large windows therefore share one budget in the process.

use std::io::{self, BufRead, BufReader, Read};
use std::sync::LazyLock;
use std::thread;
use std::time::Duration;

use flate2::bufread::GzDecoder;
use tokio_util::sync::CancellationToken;
use xebec_shares::{SharePermit, SharedLimit, TenantShare};
use zstd::zstd_safe::{DCtx, InBuffer, OutBuffer, get_error_name};

use super::{BUFFER_BYTES, LayerError};

/// A decoder up to this size never waits. It suffices for Go's encoder, and for zstd up to level 19.
const FREE_WINDOW_BYTES: usize = 10 << 20;
/// Half of it holds the largest window, so a stalled download leaves room for that of another tenant.
const WINDOW_BUDGET_BYTES: usize = 288 << 20;
const WINDOW_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The tenant of imports and of `xebec image pull`. No namespace has this name.
pub(in crate::image) const ADMINISTRATOR: &str = "the administrator";

static WINDOW_BUDGET: LazyLock<SharedLimit> = LazyLock::new(window_budget);

fn window_budget() -> SharedLimit {
    SharedLimit::new("bytes for zstd windows", WINDOW_BUDGET_BYTES, TenantShare::Half)
}

fn is_gzip(start: &[u8]) -> bool {
    matches!(start, [0x1f, 0x8b, 0x08, ..])
}

/// A stream may also start with a frame that decoders skip.
fn is_zstd(start: &[u8]) -> bool {
    matches!(start, [0x28, 0xb5, 0x2f, 0xfd, ..] | [0x50..=0x5f, 0x2a, 0x4d, 0x18, ..])
}

/// Whether [`decompress`] changes data that starts with these four bytes.
pub(in crate::image) fn is_compressed(start: &[u8]) -> bool {
    is_gzip(start) || is_zstd(start)
}

/// Returns uncompressed data unchanged. Fails soon after a cancellation. Ending the source would not suffice:
/// its last buffer can expand to gigabytes.
pub(in crate::image) fn decompress<'a>(
    source: impl Read + 'a,
    tenant: &'a str,
    cancel: &'a CancellationToken,
) -> io::Result<impl Read + 'a> {
    let mut source = BufReader::with_capacity(BUFFER_BYTES, source);
    let mut start = Vec::new();
    source.by_ref().take(4).read_to_end(&mut start)?;
    let whole = io::Cursor::new(start.clone()).chain(source);
    let source: Box<dyn Read + 'a> = if is_gzip(&start) {
        Box::new(GzipReader { member: Some(GzDecoder::new(whole)) })
    } else if is_zstd(&start) {
        Box::new(ZstdReader::new(whole, &WINDOW_BUDGET, tenant, cancel.clone()))
    } else {
        Box::new(whole)
    };
    Ok(CancelableReader { source, cancel })
}

/// Reads to the end, and fails at any other byte than zero.
pub(super) fn skip_zeros(source: &mut impl BufRead) -> io::Result<()> {
    loop {
        let available = source.fill_buf()?;
        if available.iter().any(|byte| *byte != 0) {
            return Err(LayerError::DataAfterEnd.into());
        }
        match available.len() {
            0 => return Ok(()),
            length => source.consume(length),
        }
    }
}

/// Between two members or frames: whether no further one follows. None begins with a zero.
fn has_ended(source: &mut impl BufRead) -> io::Result<bool> {
    if source.fill_buf()?.first().is_some_and(|byte| *byte != 0) {
        return Ok(false);
    }
    skip_zeros(source).map(|()| true)
}

struct GzipReader<R> {
    /// `None` after the last one.
    member: Option<GzDecoder<R>>,
}

impl<R: BufRead> Read for GzipReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while let Some(member) = &mut self.member {
            let length = member.read(buffer)?;
            if length > 0 || buffer.is_empty() {
                return Ok(length);
            }
            if has_ended(member.get_mut())? {
                self.member = None;
            } else {
                self.member = self.member.take().map(|ended| GzDecoder::new(ended.into_inner()));
            }
        }
        Ok(0)
    }
}

struct CancelableReader<'a, R> {
    source: R,
    cancel: &'a CancellationToken,
}

impl<R: Read> Read for CancelableReader<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.cancel.is_cancelled() {
            return Err(LayerError::Canceled.into());
        }
        self.source.read(buffer)
    }
}

struct ZstdReader<'a, R> {
    source: R,
    decoder: DCtx<'static>,
    is_between_frames: bool,
    budget: &'a SharedLimit,
    tenant: &'a str,
    reserved: Option<SharePermit>,
    /// The size up to which the decoder needs no further permit.
    covered_bytes: usize,
    cancel: CancellationToken,
}

impl<'a, R> ZstdReader<'a, R> {
    fn new(source: R, budget: &'a SharedLimit, tenant: &'a str, cancel: CancellationToken) -> Self {
        ZstdReader {
            source,
            decoder: DCtx::create(),
            is_between_frames: true,
            budget,
            tenant,
            reserved: None,
            covered_bytes: FREE_WINDOW_BYTES,
            cancel,
        }
    }

    /// Waits until the budget covers the decoder. A window that was just allocated occupies no memory yet.
    fn reserve_window(&mut self) -> io::Result<()> {
        let needed_bytes = self.decoder.sizeof();
        if needed_bytes <= self.covered_bytes {
            return Ok(());
        }
        // The decoder has freed its previous window. Its permits go back before the wait, since two readers that
        // wait while they hold permits could deadlock.
        self.reserved = None;
        while !self.cancel.is_cancelled() {
            self.reserved = self.budget.try_take(self.tenant, needed_bytes).ok();
            if self.reserved.is_some() {
                self.covered_bytes = needed_bytes;
                return Ok(());
            }
            thread::sleep(WINDOW_POLL_INTERVAL);
        }
        Err(LayerError::Canceled.into())
    }
}

impl<R: BufRead> Read for ZstdReader<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut output = OutBuffer::around(buffer);
        while output.pos() == 0 && output.capacity() > 0 {
            if self.is_between_frames && has_ended(&mut self.source)? {
                break;
            }
            let mut input = InBuffer::around(self.source.fill_buf()?);
            let is_at_end = input.src.is_empty();
            let expected_bytes = self.decoder.decompress_stream(&mut output, &mut input);
            let consumed_bytes = input.pos();
            self.source.consume(consumed_bytes);
            self.is_between_frames =
                expected_bytes.map_err(|code| LayerError::Zstd(get_error_name(code)))? == 0;
            if is_at_end && output.pos() == 0 && !self.is_between_frames {
                return Err(LayerError::Zstd("the last frame is truncated").into());
            }
            self.reserve_window()?;
        }
        Ok(output.pos())
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use super::*;

    fn frame(window_log: u32) -> Vec<u8> {
        let mut encoder = zstd::Encoder::new(Vec::new(), 1).expect("the level is valid");
        encoder.window_log(window_log).expect("the window is valid");
        encoder.write_all(&[7; 1 << 20]).expect("compresses");
        encoder.finish().expect("compresses")
    }

    #[test]
    fn large_windows_wait_for_each_other_and_small_ones_do_not() {
        let budget = window_budget();
        let running = CancellationToken::new();
        let canceled = CancellationToken::new();
        canceled.cancel();
        let read_all = |frames: &[u8], cancel: &CancellationToken| {
            let mut reader = ZstdReader::new(frames, &budget, "shop", cancel.clone());
            io::copy(&mut reader, &mut io::sink()).map_err(|error| error.to_string())
        };
        let small = frame(23);
        let large = frame(27);
        let late_large = [small.as_slice(), &large].concat();
        let mut holder = ZstdReader::new(large.as_slice(), &budget, "shop", running.clone());
        holder.read_exact(&mut [0]).expect("the budget is free");
        assert_eq!(read_all(&small, &canceled), Ok(1 << 20));
        assert_eq!(read_all(&late_large, &canceled), Err("the pull was canceled".into()));
        ZstdReader::new(large.as_slice(), &budget, "blog", running.clone())
            .read_exact(&mut [0])
            .expect("another tenant has room");
        drop(holder);
        assert_eq!(read_all(&late_large, &running), Ok(2 << 20));
        assert_eq!(
            read_all(&frame(28), &running),
            Err("zstd: Frame requires too much memory for decoding".into())
        );
        assert_eq!(
            read_all(&small[..small.len() - 1], &running),
            Err("zstd: the last frame is truncated".into())
        );
    }
}
