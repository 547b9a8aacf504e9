use tokio::io::{AsyncReadExt as _, duplex};

use super::*;

const TIMEOUT: Duration = Duration::from_secs(10);

/// The server's end of a pipe, and the program's.
fn pipe() -> (Stream, Stream) {
    let (reader, writer) = std::io::pipe().unwrap();
    (
        Stream::new(reader.into()).unwrap(),
        Stream::new(writer.into()).unwrap(),
    )
}

#[tokio::test(start_paused = true)]
async fn open_output_is_cut_off_only_after_a_stalled_client_has_caught_up() {
    let (output, background) = pipe();
    let (writer, mut client) = duplex(1);
    background.write_now(b"early").unwrap();
    output.readable().await.unwrap();
    let delivery = Delivery::default();
    let copy = pin!(delivery.copy(Some(&output), Some(writer)));
    let reading = async {
        tokio::time::sleep(TIMEOUT * 6).await;
        client.read_exact(&mut [0; 5]).await.unwrap();
        tokio::time::sleep(TIMEOUT / 2).await;
        background.write_now(b"late").unwrap();
        let mut rest = String::new();
        client.read_to_string(&mut rest).await.unwrap();
        rest
    };
    let ((), rest) = tokio::join!(delivery.finish(copy, TIMEOUT), reading);
    assert_eq!(rest, "late");
}

#[tokio::test]
async fn a_program_can_write_on_after_its_client_has_left() {
    let (output, program) = pipe();
    let (writer, _) = duplex(1);
    tokio::spawn(async move { Delivery::default().copy(Some(&output), Some(writer)).await });
    assert!(program.write_all(&vec![0; 8 * BUFFER_BYTES]).await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn endless_output_is_not_read_forever_without_a_client() {
    let (output, program) = pipe();
    let (writer, _) = duplex(1);
    let delivery = Delivery::default();
    let too_much = vec![0; ORPHAN_BYTES + 2 * MAX_PIPE_BYTES];
    tokio::select! {
        () = delivery.copy(Some(&output), Some(writer)) => {}
        _ = program.write_all(&too_much) => panic!("everything was read"),
    }
}
