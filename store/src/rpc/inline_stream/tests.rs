use futures::StreamExt as _;
use tokio::sync::mpsc;

use super::*;

#[tokio::test]
async fn the_producer_advances_as_responses_are_consumed() {
    let (request_sender, mut requests) = mpsc::channel::<u32>(1);
    let mut stream = InlineStream::new(|outbox| async move {
        while let Some(number) = requests.recv().await {
            for part in 0..number {
                outbox.send(Ok(part)).await;
            }
        }
        outbox.send(Err(Status::aborted("the end"))).await;
    });
    let sending = tokio::spawn(async move {
        for number in [2, 0, 1] {
            request_sender.send(number).await.unwrap();
        }
    });
    let mut responses = Vec::new();
    while let Some(response) = stream.next().await {
        responses.push(response.map_err(|status| status.message().to_owned()));
    }
    sending.await.unwrap();
    assert_eq!(responses, [Ok(0), Ok(1), Ok(0), Err("the end".to_owned())]);
}
