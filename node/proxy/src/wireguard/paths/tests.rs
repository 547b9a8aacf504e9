use super::*;

/// A device with the servers 1 and 2 and the node 3 as peers, on a simulated clock.
struct Model {
    paths: Paths,
    peers: Vec<Peer>,
    device: BTreeMap<PublicKey, PeerState>,
    now: Instant,
}

fn key(number: u8) -> PublicKey {
    PublicKey([number; 32])
}

impl Model {
    fn new() -> Self {
        let peer = |number: u8| Peer {
            name: number.to_string(),
            key: key(number),
            endpoints: vec![
                ([192, 0, 2, number], 1).into(),
                ([198, 51, 100, number], 1).into(),
            ],
            networks: vec![format!("10.244.{number}.0/24").parse().unwrap()],
            tunnel_address: [10, 244, number, 0].into(),
            is_server: number < 3,
        };
        Self {
            paths: Paths::default(),
            peers: (1..=3).map(peer).collect(),
            device: BTreeMap::new(),
            now: Instant::now(),
        }
    }

    /// The `reachable` peers complete handshakes and respond to probes. Returns the number of changes.
    fn run(&mut self, seconds: u32, reachable: &[u8]) -> usize {
        let mut count = 0;
        for _ in 0..seconds {
            self.now += Duration::from_secs(1);
            let plan = self.paths.plan(&self.peers, &self.device, self.now);
            count += plan.changes.len();
            plan.changes.into_iter().for_each(|it| self.apply(it));
            for &number in reachable {
                let state = self.device.get_mut(&key(number)).unwrap();
                state.handshake = Some(Duration::from_secs(1));
                state.received += u64::from(plan.probes.contains(&[10, 244, number, 0].into()));
            }
        }
        count
    }

    fn apply(&mut self, change: Change) {
        match change {
            Change::Remove(key) => drop(self.device.remove(&key)),
            Change::Update(update) => {
                for (key, state) in &mut self.device {
                    state.allowed.retain(|it| {
                        !(update.allowed.contains(it) || update.replace && *key == update.key)
                    });
                }
                let state = self.device.entry(update.key).or_default();
                state.allowed.extend(update.allowed);
                state.endpoint = update.endpoint.or(state.endpoint);
            }
        }
    }

    /// The peer that gets the traffic for each of the three; 0 for none.
    fn next_hops(&self) -> [u8; 3] {
        [1, 2, 3].map(|number| {
            let pod = [10, 244, number, 2].into();
            let via = self
                .device
                .iter()
                .find(|it| it.1.allowed.iter().any(|it| it.contains(pod)));
            via.map_or(0, |it| it.0.0[0])
        })
    }
}

#[test]
fn unreachable_peers_go_through_the_first_reachable_server() {
    let mut model = Model::new();
    for (reachable, expected) in [
        (&[1, 2][..], [1, 2, 1]),
        (&[2], [2, 2, 2]),
        (&[1, 2, 3], [1, 2, 3]),
        (&[1, 3], [1, 1, 3]),
        (&[3], [1, 2, 3]),
    ] {
        model.run(21, reachable);
        assert_eq!(model.next_hops(), expected, "{reachable:?}");
    }
}

#[test]
fn working_paths_survive_idleness_pauses_and_restarts() {
    let mut model = Model::new();
    model.run(2, &[1, 2, 3]);
    model.device.get_mut(&key(3)).unwrap().endpoint = Some(([203, 0, 113, 1], 4000).into());
    assert_eq!(model.run(60, &[1, 2, 3]), 0);
    model.now += Duration::from_secs(60);
    assert_eq!(model.run(20, &[1, 2, 3]), 0);
    model.paths = Paths::default();
    assert_eq!(model.run(60, &[1, 2, 3]), 0);
}

#[test]
fn session_that_is_not_renewed_is_dropped() {
    let mut model = Model::new();
    model.run(180, &[1, 2, 3]);
    assert_eq!(model.run(20, &[1, 2, 3]), 6);
}

#[test]
fn all_endpoints_are_tried() {
    let mut model = Model::new();
    for index in [0, 1, 0] {
        model.run(6, &[]);
        assert_eq!(
            model.device[&key(3)].endpoint,
            Some(model.peers[2].endpoints[index])
        );
    }
}

#[test]
fn removed_node_loses_its_key_and_its_relay() {
    let mut model = Model::new();
    model.run(2, &[1, 2]);
    model.peers.pop();
    model.run(1, &[1, 2]);
    assert_eq!((model.next_hops(), model.device.len()), ([1, 2, 0], 2));
}
