# Every suite that a release must pass. docs/contribute/releasing.md describes the fields.

timeout-seconds: 1800
inherited: [PINTLE_ADVISORY_DB, PINTLE_CEL_SPEC, PINTLE_PEERS_DIR]

product: [., ':!*.md', ':!docs', ':!exercises', ':!tests', ':!*/tests/*', ':!*/tests.rs', ':!benches', ':!xtask', ':!.github', ':!.config', ':!deny.toml', ':!install.sh']

groups:
  code: [., ':!*.md', ':!docs', ':!benches/results', ':!tests/qualify']
  pages: [README.md, docs/start, docs/applications/programs.md, docs/store/programs.md, docs/store/clients.md, docs/reference/flags.md, docs/applications/extending.md, docs/store/etcd-flags.md, docs/operate/security.md, docs/operate/site.md, docs/reference/unenforced.md, docs/reference/site-fields.md, docs/containerd/*.conflist, docs/examples]
  tasks: [xtask/src/command.rs, xtask/src/conda.rs, xtask/src/partition.rs, xtask/src/peers*, xtask/src/process.rs, xtask/src/suite.rs, xtask/src/test_target.rs]
  harness: [tests/support/harness, tests/support/fixtures, tests/support/peers/go.*, tests/support/peers/kube, docs/containerd/*.conflist, ':!*.md']
  cluster: [xtask/src/images*, xtask/src/isolation.rs, xtask/src/local_cluster.rs, xtask/src/netns.rs, tests/support/peers/kube]
  conformance: [xtask/src/conformance*, tests/support/peers/e2e]
  clusterdiff: [tests/clusterdiff, ':!tests/clusterdiff/*.md']
  drills: [tests/drills, tests/operate/cluster/laptop*, tests/operate/problems/reported.rs, README.md, docs/start, exercises, docs/examples]
  kube: [tests/kube, docs/applications/extending.md, docs/reference/unenforced.md]
  node: [tests/node, README.md]
  operate: [tests/operate, docs/operate/security.md]

setups:
  package:
    needs: &packaging [cc, make, micromamba, dpkg-deb, readelf, tar]
    sources: [xtask/src/package*]
    run: |
      cargo xtask package --no-image --output "$OUT"
      dpkg-deb --extract "$OUT"/pintle_*.deb "$OUT/root"
      dpkg-deb --extract "$OUT"/pintle-etcd_*.deb "$OUT/store"
      mkdir "$OUT/roles"
      for role in etcd etcdctl etcdutl kubelet; do ln -s ../root/usr/bin/pintle "$OUT/roles/$role"; done
    exports:
      PINTLE_TEST_PINTLE: root/usr/bin/pintle
      PINTLE_TEST_PINTLE_ETCD: store/usr/bin/etcd
      PINTLE_TEST_ETCD: roles/etcd
      PINTLE_TEST_ETCDCTL: roles/etcdctl
      PINTLE_TEST_ETCDUTL: roles/etcdutl
      PINTLE_TEST_KUBELET: roles/kubelet
      PINTLE_TEST_PINTLE_RUNTIME: root/usr/bin/pintle
  package-arm64:
    needs: *packaging
    sources: [xtask/src/package*]
    run: |
      cargo xtask package --arch aarch64 --no-image --output "$OUT"
      dpkg-deb --extract "$OUT"/pintle_*.deb "$OUT/root"
    exports:
      PINTLE_TEST_PINTLE: root/usr/bin/pintle
  debug-assertions:
    needs: [cc, make]
    sources: []
    run: CARGO_PROFILE_RELEASE_DEBUG_ASSERTIONS=true cargo build --release -p pintle --target-dir "$OUT"
    exports:
      PINTLE_TEST_PINTLE: release/pintle

suites:
  - name: audit
    least-passed: 1
    after-every-fix: true
    sources: [xtask/src/audit.rs]
    shards:
      - {minutes: 1, run: cargo xtask audit}

  - name: lint
    least-passed: 1
    needs: [cc, go, micromamba, python3]
    sources: [code, docs/examples]
    is-build: true
    shards:
      - {minutes: 5, run: cargo xtask lint}

  - name: rust-version
    least-passed: 1
    needs: [cc, make, micromamba]
    sources: [xtask/src/rust_version.rs]
    is-build: true
    shards:
      - {minutes: 3, run: cargo xtask test rust-version}

  - name: gate
    least-passed: 3400
    after-every-fix: true
    needs: &gate [root, go, python3, kubectl.1.27, kubectl.1.28, kubectl.1.29, kubectl.1.30, kubectl.1.31, kubectl.1.32, kubectl.1.33]
    setup: package
    sources: [code, pages]
    shards:
      - {name: 1, minutes: 6, run: cargo xtask ci --partition 1/2}
      - {name: 2, minutes: 6, run: cargo xtask ci --partition 2/2}

  - name: long
    least-passed: 296
    after-every-fix: true
    needs: *gate
    setup: package
    sources: [code, pages]
    shards:
      - {name: 1, minutes: 13, run: cargo xtask ci --long --partition 1/2}
      - {name: 2, minutes: 13, run: cargo xtask ci --long --partition 2/2}

  - name: quick
    least-passed: 1800
    needs: [cc]
    sources: [code, pages]
    shards:
      - {minutes: 3, run: cargo xtask quick}

  - name: conformance
    least-passed: 462
    after-every-fix: true
    needs: [root, go]
    setup: package
    sources: [tasks, cluster, conformance]
    shards:
      - {name: 1, minutes: 10, run: cargo xtask conformance --partition 1/4}
      - {name: 2, minutes: 10, run: cargo xtask conformance --partition 2/4}
      - {name: 3, minutes: 10, run: cargo xtask conformance --partition 3/4}
      - {name: 4, minutes: 10, run: cargo xtask conformance --partition 4/4}

  # The serial tests run on the default cluster only.
  - name: conformance-ha
    least-passed: 433
    needs: [root, go]
    setup: package
    sources: [tasks, cluster, conformance]
    shards:
      - {name: 1, minutes: 8, run: 'cargo xtask conformance --ha --skip "\[(Serial|Disruptive)\]" --partition 1/2'}
      - {name: 2, minutes: 8, run: 'cargo xtask conformance --ha --skip "\[(Serial|Disruptive)\]" --partition 2/2'}

  - name: conformance-ipv6
    least-passed: 433
    needs: [root, go]
    setup: package
    sources: [tasks, cluster, conformance]
    shards:
      - {name: 1, minutes: 8, run: 'cargo xtask conformance --ip-family ipv6 --skip "\[(Serial|Disruptive)\]" --partition 1/2'}
      - {name: 2, minutes: 8, run: 'cargo xtask conformance --ip-family ipv6 --skip "\[(Serial|Disruptive)\]" --partition 2/2'}

  - name: conformance-others
    least-passed: 312
    needs: [root, go]
    setup: package
    sources: [tasks, cluster, conformance]
    shards:
      - {name: 1, minutes: 7, run: cargo xtask conformance --others --partition 1/2}
      - {name: 2, minutes: 7, run: cargo xtask conformance --others --partition 2/2}

  - name: conformance-netpol
    least-passed: 48
    needs: [root, go]
    setup: package
    sources: [tasks, cluster, conformance]
    shards:
      - {minutes: 5, run: cargo xtask conformance --suite netpol}

  - name: conformance-network
    least-passed: 81
    needs: [root, go]
    setup: package
    sources: [tasks, cluster, conformance]
    shards:
      - {minutes: 8, run: cargo xtask conformance --suite network}

  - name: conformance-zones
    least-passed: 6
    needs: [root, go]
    setup: package
    sources: [tasks, cluster, conformance]
    shards:
      - {minutes: 2, run: cargo xtask conformance --suite zones}

  - name: conformance-storage
    least-passed: 202
    needs: [root, go]
    setup: package
    sources: [tasks, cluster, conformance]
    shards:
      - {name: 1, minutes: 6, run: cargo xtask conformance --suite storage --partition 1/2}
      - {name: 2, minutes: 6, run: cargo xtask conformance --suite storage --partition 2/2}

  # One test of the third part waits for 27 minutes of a container's backoff.
  - name: conformance-slow
    least-passed: 135
    needs: [root, go]
    setup: package
    sources: [tasks, cluster, conformance]
    extra-minutes: 20
    shards:
      - {name: 1, minutes: 11, run: cargo xtask conformance --suite slow --partition 1/3}
      - {name: 2, minutes: 11, run: cargo xtask conformance --suite slow --partition 2/3}
      - {name: 3, minutes: 31, run: cargo xtask conformance --suite slow --partition 3/3}

  - name: conformance-dual-stack
    least-passed: 22
    needs: [root, go]
    setup: package
    sources: [tasks, cluster, conformance]
    shards:
      - {minutes: 4, run: cargo xtask conformance --suite dual-stack}

  - name: conformance-dra
    least-passed: 101
    needs: [root, go]
    setup: package
    sources: [tasks, cluster, conformance]
    shards:
      - {minutes: 10, run: cargo xtask conformance --suite dra}

  - name: conformance-dra-beta
    least-passed: 3
    needs: [root, go]
    setup: package
    sources: [tasks, cluster, conformance]
    shards:
      - {minutes: 2, run: cargo xtask conformance --suite dra-beta}

  - name: conformance-gateway
    least-passed: 63
    needs: [root, go]
    setup: package
    sources: [tasks, cluster, conformance, tests/support/peers/gateway]
    shards:
      - {minutes: 3, run: cargo xtask conformance --suite gateway}

  - name: conformance-example
    least-passed: 6
    needs: [root, go]
    setup: package
    sources: [tasks, cluster, conformance, docs/examples/three-tier.yaml]
    shards:
      - {minutes: 3, run: cargo xtask conformance --suite example}

  - name: upgrade
    least-passed: 8
    after-every-fix: true
    needs: [root, go]
    setup: package
    sources: [tasks, harness, drills, tests/replication, xtask/src/upgrade.rs, xtask/src/releases.rs]
    shards:
      - {minutes: 6, run: cargo xtask upgrade}

  - name: drills
    least-passed: 134
    needs: [root, go]
    setup: package
    sources: [tasks, harness, drills, tests/support/peers/kube-apiserver, xtask/src/images*]
    shards:
      - {name: servers, minutes: 8, run: 'cargo xtask test drills backup:: certificates:: failover:: import:: keys:: problems:: servers:: systemd:: upgrade::'}
      - {name: networks, minutes: 11, run: 'cargo xtask test drills coredns:: doctor:: network:: networks::'}
      - {name: floating, minutes: 4, run: 'cargo xtask test drills floating::'}
      - {name: nodes, minutes: 4, run: 'cargo xtask test drills kubelet_settings:: pressure::'}
      - {name: local-clusters, minutes: 12, run: 'cargo xtask test drills local_clusters:: pages::'}
      - {name: applications, minutes: 8, run: 'cargo xtask test drills alerts:: cka:: postgres::'}
      - {name: store, minutes: 3, run: 'cargo xtask test drills store_set::'}
      - {name: backup-cost, minutes: 3, run: 'cargo xtask test drills backup_cost::'}

  - name: ha
    least-passed: 1
    after-every-fix: true
    needs: [root, go]
    setup: package
    sources: [tasks, harness, operate]
    shards:
      - {minutes: 10, run: PINTLE_HA_SECONDS=480 cargo xtask test ha}

  # It looks for what grows with time, so it cannot be split.
  - name: soak
    least-passed: 1
    after-every-fix: true
    needs: [root, go]
    setup: package
    sources: [tasks, harness, drills, xtask/src/images*]
    extra-minutes: 120
    shards:
      - {minutes: 124, run: cargo xtask test soak}

  - name: operator
    least-passed: 3
    after-every-fix: true
    needs: [root, go]
    setup: package
    sources: [tasks, harness, operate]
    shards:
      - {name: 1, minutes: 5, run: "PINTLE_OPERATOR_SEED=1 PINTLE_OPERATOR_STEPS=8 PINTLE_OPERATOR_PROCEDURES=move,backup,upgrade,undo,minority,token,flags,rotate cargo xtask test operator"}
      - {name: 2, minutes: 5, run: PINTLE_OPERATOR_SEED=2 PINTLE_OPERATOR_STEPS=18 cargo xtask test operator}
      - {name: 3, minutes: 7, run: "PINTLE_OPERATOR_SEED=3 PINTLE_OPERATOR_STEPS=8 PINTLE_OPERATOR_PROCEDURES=heir,full,damage cargo xtask test operator"}

  - name: inflate
    least-passed: 1
    needs: [root, go, python3]
    setup: package
    sources: [tasks, harness, tests/inflate, tests/kube/go, tests/kube/python, tests/kube/writes]
    shards:
      - {minutes: 15, run: PINTLE_INFLATE_SINGLES=20 PINTLE_INFLATE_TEMPLATES=5 PINTLE_INFLATE_PAIRS=3 cargo xtask test inflate}

  - name: apps
    least-passed: 16
    after-every-fix: true
    needs: [root, go, micromamba, mvn]
    setup: package
    sources: [tasks, harness, tests/apps, docs/operate/site.md, docs/applications/programs.md, docs/store/programs.md]
    shards:
      - {name: programs, minutes: 8, run: "cargo xtask test apps quick:: programs::"}
      - {name: operators, minutes: 6, run: "cargo xtask test apps operators::"}
      - {name: replacements, minutes: 6, run: "cargo xtask test apps replacements::"}
      - {name: clients, minutes: 5, run: "cargo xtask test apps clients:: oracles::"}
      - {name: store, minutes: 4, run: "cargo xtask test apps store::"}
      - {name: guide, minutes: 9, run: "cargo xtask test apps guide::"}

  - name: clusterdiff
    least-passed: 5
    needs: [root, go, python3]
    setup: package
    sources: [tasks, harness, clusterdiff]
    shards:
      - {name: workloads, minutes: 2, run: cargo xtask test clusterdiff autoscaler cron-job daemon-set deployment job replica-set stateful-set}
      - {name: pods, minutes: 6, run: cargo xtask test clusterdiff environment init lifecycle probes storage-limits termination volumes}
      - {name: cluster, minutes: 4, run: cargo xtask test clusterdiff disruption-budget garbage-collection node-faults scheduling taints volume-binding}
      - {name: streams, minutes: 6, run: cargo xtask test clusterdiff streams}
      - {name: random, minutes: 2, run: cargo xtask test clusterdiff random}

  - name: apidiff
    least-passed: 2
    needs: [go]
    setup: package
    sources: [tasks, harness, tests/apidiff, tests/kube/writes, libs/kube/api/tests, tests/support/peers/kube-apiserver]
    shards:
      - {name: default, minutes: 5, run: cargo xtask test apidiff --seeds=10}
      - {name: no-short-paths, minutes: 2, run: PINTLE_TEST_SHORT_PATHS=false cargo xtask test apidiff --seeds=3}

  # The API server repeats each short path the long way, and panics if the results differ (docs/adr/0039).
  - name: self-checks
    least-passed: 150
    needs: [root, go]
    setup: debug-assertions
    sources: [tasks, cluster, conformance, harness, tests/apidiff, tests/kube/writes, libs/kube/api/tests, tests/support/peers/kube-apiserver]
    shards:
      - {name: conformance, minutes: 9, run: 'cargo xtask conformance --focus "sig-(api-machinery|apps|node)" --skip "\[(Serial|Disruptive|Slow)\]"'}
      - {name: apidiff, minutes: 3, run: cargo xtask test apidiff --seeds=3}

  - name: apiextensions
    least-passed: 403
    needs: [root, go]
    setup: package
    sources: &operators [tasks, xtask/src/operators*, xtask/src/isolation.rs, xtask/src/conformance/report.rs, tests/support/peers/operators]
    shards:
      - {minutes: 5, run: cargo xtask test apiextensions}

  - name: controller-runtime
    least-passed: 693
    needs: [root, go]
    setup: package
    sources: *operators
    shards:
      - {minutes: 5, run: cargo xtask test controller-runtime}

  - name: interop
    least-passed: 8
    needs: [go, java, mvn, node, npm, python3]
    setup: package
    sources: [tasks, harness, tests/interop, tests/apiserver, docs/examples/failover.rs, docs/store/clients.md]
    shards:
      - {minutes: 5, run: cargo xtask test interop}

  - name: validation
    least-passed: 2
    needs: [cc, go]
    sources: [tasks, harness, libs/kube/api/tests, tests/interop/go/validation]
    shards:
      - {minutes: 3, run: cargo xtask test validation}

  - name: cel
    least-passed: 5
    needs: [cc, go, $PINTLE_CEL_SPEC]
    sources: [tasks, harness, libs/kube/cel/tests, tests/interop/go/cel]
    shards:
      - {minutes: 3, run: cargo xtask test cel}

  - name: kubectl
    least-passed: 2
    needs: [go, kubectl.1.27, kubectl.1.28, kubectl.1.29, kubectl.1.30, kubectl.1.31, kubectl.1.32, kubectl.1.33]
    setup: package
    sources: [tasks, harness, kube]
    shards:
      - {minutes: 5, run: cargo xtask test kubectl}

  - name: critest
    least-passed: 112
    needs: [root, go]
    setup: package
    sources: [tasks, cluster, xtask/src/critest*, tests/support/peers/critest]
    shards:
      - {minutes: 5, run: cargo xtask test critest}

  - name: imagediff
    least-passed: 1
    needs: [root, apt-get, go]
    setup: package
    sources: [tasks, harness, node/runtime/tests]
    shards:
      - {minutes: 4, run: cargo xtask test seeded imagediff}

  - name: csi
    least-passed: 1
    needs: [root, go]
    setup: package
    sources: [tasks, harness, node/kubelet/tests, tests/node/host, tests/support/peers/csi]
    shards:
      - {minutes: 3, run: cargo xtask test csi}

  - name: device-plugin
    least-passed: 1
    needs: [root, go]
    setup: package
    sources: [tasks, harness, node/kubelet/tests, tests/node/host, tests/support/peers/e2e]
    shards:
      - {minutes: 2, run: cargo xtask test device-plugin}

  - name: kubeadm
    least-passed: 1
    needs: [root, go]
    setup: package
    sources: [tasks, harness, tests/kubeadm]
    shards:
      - {minutes: 3, run: cargo xtask test kubeadm}

  - name: benches
    least-passed: 4
    needs: [go]
    setup: package
    sources: [tasks, harness, benches/load/*.rs]
    shards:
      - {minutes: 1, run: cargo xtask test benches}

  - name: install
    least-passed: 7
    needs: [root, go]
    setup: package
    sources: [tasks, harness, node, install.sh, xtask/src/install*]
    shards:
      - {minutes: 3, run: cargo xtask test install}

  - name: first-day
    least-passed: 3
    is-build: true
    needs: [root, apt-get, rustup]
    sources: [code, pages, try]
    shards:
      - {name: debian-12, minutes: 1, run: cargo xtask test first-day bookworm}
      - {name: debian-13, minutes: 1, run: cargo xtask test first-day trixie}
      - {name: gate, minutes: 1, run: cargo xtask test first-day bookworm --gate}

  - name: seeded-store
    least-passed: 8
    needs: [root, go]
    setup: package
    sources: [tasks, harness, tests/compat, tests/crash, tests/replication]
    shards:
      - {name: compat, minutes: 3, run: PINTLE_COMPAT_SEEDS=10 PINTLE_COMPAT_REQUESTS=5000 cargo xtask test seeded compat random}
      - {name: crash, minutes: 3, run: 'PINTLE_CRASH_ROUNDS=150 cargo xtask test seeded crash rounds::'}
      - {name: chaos, minutes: 4, run: PINTLE_CHAOS_SECONDS=180 cargo xtask test seeded replication three_members_survive}
      - {name: damage, minutes: 12, run: PINTLE_DAMAGE_SEEDS=200 cargo xtask test seeded replication random_damage}
      - {name: rolling, minutes: 2, run: PINTLE_ROLLING_ROUNDS=5 cargo xtask test seeded replication no_request_fails}
      - {name: rejoin, minutes: 2, run: 'PINTLE_REJOIN_WRITES=300000 cargo xtask test seeded replication rejoin::'}
      - {name: point-in-time, minutes: 1, run: 'PINTLE_DRILL_WRITES=30000 cargo xtask test seeded replication point_in_time::'}

  - name: migration
    least-passed: 1
    needs: [go, micromamba]
    setup: package
    sources: [code, pages]
    shards:
      - minutes: 4
        run: >-
          micromamba create -q -y -p "$PWD/target/peers/kubernetes" --override-channels -c conda-forge kubernetes-server=1.34 &&
          PINTLE_KUBE_APISERVER="$PWD/target/peers/kubernetes/bin/kube-apiserver" cargo xtask test seeded replication migration::under_load

  - name: seeded-apiserver
    least-passed: 6
    needs: [go]
    setup: package
    sources: [tasks, harness, kube]
    shards:
      - {name: requests, minutes: 2, run: 'PINTLE_FUZZ_SECONDS=60 cargo xtask test seeded kube fuzz::'}
      - {name: kills, minutes: 2, run: 'PINTLE_KUBE_KILLS=30 cargo xtask test seeded kube kills::'}

  - name: seeded-libraries
    least-passed: 39
    needs: [cc, go]
    sources: [tasks, harness, tests/sim, tests/interop/go/patches, '*/tests/*', '*/tests.rs']
    shards:
      - {name: sim, minutes: 3, run: PINTLE_SIM_SEEDS=2000 cargo xtask test seeded seeds no_seed}
      - {name: decoders, minutes: 2, run: PINTLE_FUZZ_SECONDS=10 cargo xtask test seeded lib mutated_}
      - {name: guards, minutes: 6, run: 'PINTLE_GUARD_REQUESTS=100000 PINTLE_TEST_NGINX=/usr/sbin/nginx cargo xtask test seeded lib proxy::tests::ingress'}
      - {name: patches, minutes: 11, run: PINTLE_PATCH_CASES=10000 cargo xtask test seeded patches}

  - name: fuzz
    least-passed: 7
    needs: [root, c++, unshare]
    sources: [xtask/src/fuzz.rs, tests/fuzz]
    shards:
      - {name: spdy, minutes: 2, run: cargo xtask fuzz spdy --seconds=110}
      - {name: layer, minutes: 2, run: cargo xtask fuzz layer --seconds=110}
      - {name: yaml, minutes: 2, run: cargo xtask fuzz yaml --seconds=110}
      - {name: protobuf, minutes: 2, run: cargo xtask fuzz protobuf --seconds=110}
      - {name: cel, minutes: 2, run: cargo xtask fuzz cel --seconds=110}
      - {name: snapshot, minutes: 2, run: cargo xtask fuzz snapshot --seconds=110}
      - {name: token, minutes: 2, run: cargo xtask fuzz token --seconds=110}

  - name: guest
    least-passed: 128
    needs: [root, x86-64, apt-get, go]
    setup: package
    sources: [tasks, harness, node, node/runtime/tests, xtask/src/guest*]
    shards:
      - {name: 1, minutes: 10, run: cargo xtask guest --partition 1/8}
      - {name: 2, minutes: 10, run: cargo xtask guest --partition 2/8}
      - {name: 3, minutes: 10, run: cargo xtask guest --partition 3/8}
      - {name: 4, minutes: 10, run: cargo xtask guest --partition 4/8}
      - {name: 5, minutes: 10, run: cargo xtask guest --partition 5/8}
      - {name: 6, minutes: 10, run: cargo xtask guest --partition 6/8}
      - {name: 7, minutes: 10, run: cargo xtask guest --partition 7/8}
      - {name: 8, minutes: 10, run: cargo xtask guest --partition 8/8}

  - name: guest-sizes
    least-passed: 1
    needs: [root, x86-64, apt-get, go]
    setup: package
    sources: [tasks, harness, drills, xtask/src/guest*]
    shards:
      - {minutes: 6, run: 'cargo xtask guest --test drills cluster_files::sizes'}

  - name: hosts
    least-passed: 30
    needs: [root, x86-64, apt-get, go]
    setup: package
    sources: [tasks, xtask/src/guest*]
    shards:
      - {name: apparmor, minutes: 3, run: cargo xtask guest --hosts "$PINTLE_TEST_PINTLE" --host apparmor}
      - {name: selinux, minutes: 6, run: cargo xtask guest --hosts "$PINTLE_TEST_PINTLE" --host selinux}

  - name: quick-start
    least-passed: 1
    needs: [root, x86-64, apt-get, go]
    setup: package
    sources: [tasks, xtask/src/guest*, README.md]
    shards:
      - {minutes: 10, run: cargo xtask guest --quick-start "$PINTLE_TEST_PINTLE"}

  - name: quick-start-arm64
    least-passed: 1
    needs: [root, x86-64, apt-get]
    setup: package-arm64
    sources: [tasks, xtask/src/guest*, README.md]
    shards:
      - {minutes: 6, run: cargo xtask guest --quick-start "$PINTLE_TEST_PINTLE"}
