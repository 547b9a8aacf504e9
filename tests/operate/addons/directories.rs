use std::fs;

use harness::{DEADLINE, wait_until};

use super::*;

mod long {
    use super::*;

    #[test]
    fn manifests_and_images_are_taken_from_their_directories_and_dns_from_its_config_map() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let mut server = network.machine("server", 0);
        let error = server
            .try_pintle(&["up", "--manifests-dir", "missing"])
            .unwrap_err();
        assert!(
            error.contains("--manifests-dir missing is not a directory"),
            "{error}"
        );
        let (manifests, images) = (
            server.data_dir().join("manifests"),
            server.data_dir().join("images"),
        );
        fs::create_dir_all(&manifests).unwrap();
        fs::create_dir_all(&images).unwrap();
        let archive = harness::image::write(network.directory(), IMAGE).unwrap();
        harness::netns::script(&format!(
            "gzip < {} > {}/busybox.tar.gz",
            archive.display(),
            images.display()
        ))
        .unwrap();
        fs::write(images.join("broken.tar"), "not an archive").unwrap();
        fs::write(manifests.join("a-broken.yaml"), "kind: [").unwrap();
        let mut client = pod("client", "server", "sleep 9999");
        client["metadata"]["namespace"] = "later".into();
        fs::write(
            manifests.join("b.yaml"),
            format!("{client}\n---\napiVersion: v1\nkind: Namespace\nmetadata: {{name: later}}\n"),
        )
        .unwrap();
        server.start(&["up"]);
        server.await_kubectl("-n later exec client -- hostname", "client");
        for expected in [
            "failed to apply manifest",
            "a-broken.yaml",
            "failed to import images",
            "broken.tar",
        ] {
            let is_logged = || server.log().contains(expected);
            assert!(eventually(DEADLINE, is_logged), "{expected}");
        }

        let resolves = |text: &str| {
            let found = server.try_kubectl("-n later exec client -- nslookup -type=a nas.example.");
            found.is_ok_and(|it| it.contains(text))
        };
        let configure = |hosts: &str| {
            let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"namespace": "kube-system", "name": "kube-dns"}, "data": {"hosts": hosts}});
            fs::write(manifests.join("dns.json"), map.to_string()).unwrap();
        };
        configure("192.0.2.7 nas.example");
        wait_until(|| resolves("192.0.2.7"));
        configure("nas.example");
        await_event(&server, "is not an IP address");
        assert!(resolves("192.0.2.7"));

        server.stop();
        assert!(
            server
                .pintle(&["down", "--purge"])
                .contains("kept images, manifests")
        );
    }
}
