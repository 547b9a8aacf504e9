//! The example of docs/store/clients.md, and what happens around it.

use etcd_client::{Client, GetOptions};
use store::member::Embedded;

#[tokio::test]
async fn a_prefix_lists_its_keys() -> Result<(), store::etcd::Failure> {
    let member = Embedded::start(&["--unsafe-no-fsync"]).await?;
    let mut client = Client::connect([member.url()], None).await?;
    client.put("fruit/apple", "red", None).await?;
    client.put("fruit/lime", "green", None).await?;

    let prefix = GetOptions::new().with_prefix();
    let fruit = client.get("fruit/", Some(prefix)).await?;
    assert_eq!(fruit.count(), 2);
    assert_eq!(fruit.kvs()[1].value_str()?, "green");
    Ok(())
}

#[test]
fn the_manual_shows_that_test() {
    let page = include_str!("../../docs/store/clients.md");
    let example = page.split("```rust\n").nth(1).unwrap().split("```").next();
    assert!(include_str!("embedded.rs").contains(example.unwrap()));
}

#[tokio::test]
async fn members_are_independent_and_end_when_dropped() {
    let (one, two) = tokio::try_join!(Embedded::start(&[]), Embedded::start(&[])).unwrap();
    let mut client = Client::connect([one.url()], None).await.unwrap();
    client.put("a", "1", None).await.unwrap();
    let members = client.member_list().await.unwrap();
    assert_eq!(members.members()[0].client_urls(), [one.url()]);
    drop(one);
    client.get("a", None).await.unwrap_err();
    let mut client = Client::connect([two.url()], None).await.unwrap();
    assert_eq!(client.get("a", None).await.unwrap().count(), 0);
    assert!(Embedded::start(&["--no-such-flag"]).await.is_err());
}
