//! A delay line: a TUN device that returns each packet to the kernel after a fixed time.
//!
//! It does the job of the `netem` queueing discipline, which small kernels lack. Threads sleep with the kernel's
//! high-resolution timers; tokio's would add up to a millisecond each way.

use std::io::{Read as _, Write as _};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::Context as _;

/// The device's name.
pub(super) const DEVICE: &str = "delay";
/// Packets that the device and the line each hold; more are dropped, as by a router.
const QUEUE_PACKETS: usize = 20_000;
/// More than the MTU.
const PACKET_BYTES: usize = 2048;

/// The line's setting. Its threads end with the process.
#[derive(Debug)]
pub(super) struct DelayLine {
    micros: Arc<AtomicU64>,
}

impl DelayLine {
    pub(super) fn start() -> anyhow::Result<DelayLine> {
        let mut configuration = tun::Configuration::default();
        configuration.tun_name(DEVICE);
        let device = tun::create(&configuration).context("failed to create a TUN device")?;
        harness::netns::script(&format!(
            "ip link set dev {DEVICE} txqueuelen {QUEUE_PACKETS} up"
        ))?;
        let (mut reader, mut writer) = device.split();
        let (sender, receiver) = mpsc::sync_channel(QUEUE_PACKETS);
        let micros = Arc::new(AtomicU64::new(0));
        let delay = Arc::clone(&micros);
        thread::spawn(move || {
            let mut packet = [0; PACKET_BYTES];
            while let Ok(length) = harness::uninterrupted(|| reader.read(&mut packet)) {
                let due = Instant::now() + Duration::from_micros(delay.load(Ordering::Relaxed));
                if sender.send((due, packet[..length].to_vec())).is_err() {
                    return;
                }
            }
        });
        thread::spawn(move || {
            for (due, packet) in receiver {
                thread::sleep(due.saturating_duration_since(Instant::now()));
                // A packet that the kernel refuses is lost, and TCP sends it again.
                let _ = writer.write(&packet);
            }
        });
        Ok(DelayLine { micros })
    }

    /// Sets the delay of packets that enter from now on.
    pub(super) fn set(&self, delay: Duration) {
        let micros = u64::try_from(delay.as_micros()).unwrap_or(u64::MAX);
        self.micros.store(micros, Ordering::Relaxed);
    }
}
