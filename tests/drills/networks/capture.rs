//! A packet capture on all links of the router.

use super::site::{PAYLOAD, Site, await_text, router};

/// tcpdump ends with the test's PID namespace.
pub(super) struct Capture<'a> {
    site: &'a Site,
    file: String,
}

impl<'a> Capture<'a> {
    pub(super) fn start(site: &'a Site) -> Self {
        let file = site
            .network
            .directory()
            .join("links.pcap")
            .display()
            .to_string();
        router(&format!(
            "setsid -f tcpdump -i any -B 32768 -U -Z root -w - >{file} 2>{file}.log </dev/null"
        ));
        let capture = Self { site, file };
        capture.await_control("first-control");
        capture
    }

    /// Fails if the payload has crossed a link in plain text.
    #[track_caller]
    pub(super) fn assert_no_payload(&self, stage: &str) {
        self.await_control(&format!("control-{stage}"));
        let file = &self.file;
        let leaks = router(&format!(
            "tcpdump -nAr - <{file} | awk '/^[0-9:]+\\.[0-9]+ / {{ packet = $0 }} /{PAYLOAD}/ {{ print packet }}' | uniq | head"
        ));
        let count = router(&format!("grep -ac {PAYLOAD} {file} || true"));
        assert_eq!(count.trim(), "0", "plain text ({stage}):\n{leaks}");
    }

    /// The positive control: what a pod sends out of the cluster is captured, and so is everything before it.
    fn await_control(&self, word: &str) {
        let file = &self.file;
        await_text("the capture's control", word, || {
            self.site.exec("two", &datagram(word, "10.99.1.254"))?;
            Ok(router(&format!(
                "grep -aom1 {word} {file} || cat {file}.log"
            )))
        });
    }
}

/// A script that sends a word over UDP. Unlike TCP, that carries it even if nothing comes back.
pub(super) fn datagram(word: &str, address: &str) -> String {
    format!("timeout 1 nslookup -type=a {word}. {address} >/dev/null 2>&1 || true")
}
