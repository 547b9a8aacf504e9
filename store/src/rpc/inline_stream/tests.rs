use futures::StreamExt as _;
use tokio::sync::mpsc;

use super::*;

#[tokio::test]
async fn the_producer_advances_as_responses_are_consumed() {
    let (questions, mut asked) = mpsc::channel::<u32>(1);
    let mut stream = InlineStream::new(|outbox| async move {
        while let Some(number) = asked.recv().await {
            for part in 0..number {
                outbox.send(Ok(part)).await;
            }
        }
        outbox.send(Err(Status::aborted("the end"))).await;
    });
    let asking = tokio::spawn(async move {
        for number in [2, 0, 1] {
            questions.send(number).await.unwrap();
        }
    });
    let mut answers = Vec::new();
    while let Some(answer) = stream.next().await {
        answers.push(answer.map_err(|status| status.message().to_owned()));
    }
    asking.await.unwrap();
    assert_eq!(answers, [Ok(0), Ok(1), Ok(0), Err("the end".to_owned())]);
}
