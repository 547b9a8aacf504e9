//! A connection whose reads fail once it has carried no byte in either direction for a time.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep};

pub(super) struct IdleTimeout<T> {
    io: T,
    timer: Option<(Duration, Pin<Box<Sleep>>)>,
}

impl<T> IdleTimeout<T> {
    pub(super) fn new(io: T, timeout: Option<Duration>) -> Self {
        let timer = timeout.map(|it| (it, Box::pin(tokio::time::sleep(it))));
        Self { io, timer }
    }

    fn reset(&mut self) {
        if let Some((timeout, sleep)) = &mut self.timer {
            sleep.as_mut().reset(Instant::now() + *timeout);
        }
    }
}

impl<T: AsyncRead + Unpin> AsyncRead for IdleTimeout<T> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if let Poll::Ready(result) = Pin::new(&mut self.io).poll_read(context, buffer) {
            self.reset();
            return Poll::Ready(result);
        }
        let Some((_, sleep)) = &mut self.timer else {
            return Poll::Pending;
        };
        ready!(sleep.as_mut().poll(context));
        Poll::Ready(Err(io::ErrorKind::TimedOut.into()))
    }
}

impl<T: AsyncWrite + Unpin> AsyncWrite for IdleTimeout<T> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let result = ready!(Pin::new(&mut self.io).poll_write(context, bytes));
        self.reset();
        Poll::Ready(result)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn traffic_in_either_direction_keeps_a_connection_open() {
        let (near, mut far) = tokio::io::duplex(16);
        let mut near = IdleTimeout::new(near, Some(Duration::from_secs(3)));
        let wait = || tokio::time::advance(Duration::from_secs(2));
        wait().await;
        near.write_u8(1).await.unwrap();
        wait().await;
        assert!(near.read_u8().now_or_never().is_none());
        far.write_u8(2).await.unwrap();
        assert_eq!(near.read_u8().await.unwrap(), 2);
        wait().await;
        assert!(near.read_u8().now_or_never().is_none());
        let error = near.read_u8().await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
    }
}
