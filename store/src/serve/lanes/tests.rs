use std::io::{Read as _, Write as _};
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio_util::either::Either;

use super::super::socket::Plain;
use super::*;

/// Serves requests that each hold an in-flight count, and responds with whether it runs on the writers' runtime.
async fn connection(mut socket: Plain) {
    let lane = socket.lane().clone();
    while let Ok(in_flight) = socket.read_u8().await {
        lane.began(WRITES[0], in_flight.into());
        let is_there = std::thread::current().name() == Some("writers");
        socket.write_u8(is_there.into()).await.unwrap();
    }
}

#[tokio::test]
async fn a_writer_moves_with_its_socket_under_load() {
    const CROWDED: u8 = BUSY_IN_FLIGHT as u8 + 1;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut client = TcpStream::connect(listener.local_addr().unwrap())
        .await
        .unwrap();
    let socket = Plain::new(Either::Left(listener.accept().await.unwrap().0));
    let served = tokio::spawn(async move {
        let lane = socket.lane().clone();
        run(connection(socket), lane, &Threads::for_writers()).await;
    });
    // The last of these is served before the move.
    for in_flight in [1, CROWDED - 1, CROWDED] {
        client.write_u8(in_flight).await.unwrap();
        assert_eq!(client.read_u8().await.unwrap(), 0, "{in_flight} under way");
    }

    // The main runtime's only thread is blocked from here on, so it can neither run nor wake the connection.
    let mut client = client.into_std().unwrap();
    client.set_nonblocking(false).unwrap();
    client
        .set_read_timeout(Some(Duration::from_secs(30)))
        .unwrap();
    for in_flight in [CROWDED, 1] {
        client.write_all(&[in_flight]).unwrap();
        let mut answer = [0];
        client.read_exact(&mut answer).unwrap();
        assert_eq!(answer, [1], "{in_flight} under way");
    }
    drop(client);
    served.await.unwrap();
}
