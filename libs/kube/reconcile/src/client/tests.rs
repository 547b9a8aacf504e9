use std::sync::atomic::{AtomicUsize, Ordering};

use super::*;
use crate::call;
use crate::mock::{self, Reply};

/// A client whose first pool replies with `first`, and whose later pools work; and the number of pools.
fn client(first: fn() -> Reply) -> (Client, Arc<AtomicUsize>) {
    let pools = Arc::new(AtomicUsize::new(0));
    let opened = pools.clone();
    let open = move || {
        Ok(match opened.fetch_add(1, Ordering::Relaxed) {
            0 => mock::client(move |_| first()),
            _ => mock::client(|_| Reply::Body(200, "{}".to_owned())),
        })
    };
    (
        reconnecting(open, "default".to_owned(), String::new(), false).unwrap(),
        pools,
    )
}

#[tokio::test(start_paused = true)]
async fn a_silent_request_times_out_and_the_retry_reconnects() {
    let replies: [fn() -> Reply; 2] = [|| Reply::Silence, || Reply::Stalled("{".to_owned())];
    for reply in replies {
        let (client, pools) = client(reply);
        let (one, two) = tokio::join!(call::get(&client, "/a"), call::get(&client, "/b"));
        assert!(one.unwrap_err().is_timeout() && two.unwrap_err().is_timeout());
        call::get(&client, "/a").await.unwrap();
        assert_eq!(pools.load(Ordering::Relaxed), 2);
    }
}

#[tokio::test(start_paused = true)]
async fn a_shorter_timeout_of_the_caller_reconnects_too() {
    let (client, _) = client(|| Reply::Silence);
    let renewal = call::within(Duration::from_secs(5), call::get(&client, "/lease"));
    assert!(renewal.await.unwrap_err().is_timeout());
    call::get(&client, "/lease").await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn errors_and_watches_keep_the_pool() {
    let (refused, pools) = client(|| Reply::status(403));
    for _ in 0..2 {
        let error = call::get(&refused, "/a").await.unwrap_err();
        assert_eq!(error.code(), Some(403));
    }
    assert_eq!(pools.load(Ordering::Relaxed), 1);

    let (watching, pools) = client(|| Reply::Stalled(String::new()));
    for _ in 0..2 {
        let request = Request::get("/a?&watch=true").body(Vec::new()).unwrap();
        assert!(watching.request_stream(request).await.is_ok());
    }
    assert_eq!(pools.load(Ordering::Relaxed), 1);
}

#[tokio::test]
async fn only_the_kubeconfig_names_a_proxy() {
    let proxy_url = async |setting: &str| {
        let text = format!(
            "{{current-context: a, contexts: [{{name: a, context: {{cluster: a}}}}],
            clusters: [{{name: a, cluster: {{server: 'https://192.0.2.1', {setting}}}}}]}}"
        );
        let file = Kubeconfig::from_yaml(&text).unwrap();
        config(file).await.unwrap().proxy_url
    };
    assert_eq!(proxy_url("").await, None);
    let explicit = proxy_url("proxy-url: 'http://192.0.2.2'").await;
    assert_eq!(explicit.unwrap().host(), Some("192.0.2.2"));
}

#[tokio::test]
async fn kube_proxy_uses_its_own_credentials_only_when_impersonation_is_forbidden() {
    let kubelet = mock::client(|request| {
        assert_eq!(request.headers()["impersonate-user"], "system:kube-proxy");
        Reply::status(request.uri().path()[1..].parse().unwrap())
    });
    let own = mock::client(|request| {
        assert!(!request.headers().contains_key("impersonate-user"));
        Reply::Body(200, "{}".to_owned())
    });
    let client = as_kube_proxy(kubelet, Some(own));
    call::get(&client, "/403").await.unwrap();
    assert_eq!(
        call::get(&client, "/401").await.unwrap_err().code(),
        Some(401)
    );
}

#[test]
fn an_endless_kubeconfig_is_refused() {
    let error = read_kubeconfig(Path::new("/dev/zero")).unwrap_err();
    assert!(error.to_string().contains("32 MiB"), "{error}");
}
