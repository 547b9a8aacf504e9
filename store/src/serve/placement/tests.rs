use std::io::{Read as _, Write as _};
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio_util::either::Either;

use super::super::socket::Plain;
use super::*;

/// Serves requests that each hold an in-flight count, and responds with whether it runs on the writers' runtime.
async fn connection(mut socket: Plain) {
    let placement = socket.placement().clone();
    while let Ok(in_flight) = socket.read_u8().await {
        placement.began(WRITES[0], in_flight.into());
        let is_moved = std::thread::current().name() == Some("writers");
        socket.write_u8(is_moved.into()).await.unwrap();
    }
}

#[tokio::test]
async fn a_writer_moves_with_its_socket_under_load() {
    const BUSY: u8 = BUSY_IN_FLIGHT as u8 + 1;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut client = TcpStream::connect(listener.local_addr().unwrap())
        .await
        .unwrap();
    let socket = Plain::new(Either::Left(listener.accept().await.unwrap().0));
    let served = tokio::spawn(async move {
        let placement = socket.placement().clone();
        run(connection(socket), placement, &Threads::for_writers()).await;
    });
    // The last of these is served before the move.
    for in_flight in [1, BUSY - 1, BUSY] {
        client.write_u8(in_flight).await.unwrap();
        assert_eq!(client.read_u8().await.unwrap(), 0, "{in_flight} in flight");
    }

    // The main runtime's only thread is blocked from here on, so it can neither run nor wake the connection.
    let mut client = client.into_std().unwrap();
    client.set_nonblocking(false).unwrap();
    client
        .set_read_timeout(Some(Duration::from_secs(30)))
        .unwrap();
    for in_flight in [BUSY, 1] {
        client.write_all(&[in_flight]).unwrap();
        let mut response = [0];
        client.read_exact(&mut response).unwrap();
        assert_eq!(response, [1], "{in_flight} in flight");
    }
    drop(client);
    served.await.unwrap();
}
