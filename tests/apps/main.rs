//! Real programs on Pintle, each with a task whose answer can be checked, a deleted pod and a restart of Pintle.
//!
//! A directory in `programs` has the program's recipe (`build.sh`) and its transcripts. `README.md` describes both.

#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]
#![allow(
    clippy::print_stderr,
    reason = "the steps and the place of the logs are printed"
)]

mod containers;
mod guide;
mod site;

/// A test for each name. `a_b` runs `programs/a-b/task.txt`, and `name: "a/b"` runs `programs/a/b.txt`.
macro_rules! transcripts {
    ($($name:ident $(: $transcript:literal)?,)*) => {$(
        #[test]
        fn $name() {
            let task = concat!(stringify!($name), "/task").replace('_', "-");
            crate::site::run([$($transcript,)? &task][0]);
        }
    )*};
}

/// The gate runs these. They need only Debian's mirror and PyPI.
mod quick {
    transcripts! {
        ansible,
        kopf,
        node_exporter,
        redis,
        rsyslog,
    }

    #[test]
    fn the_manual_lists_the_programs_of_the_suite_and_no_other() {
        let page = concat!(
            include_str!("../../docs/applications/programs.md"),
            include_str!("../../docs/store/programs.md")
        );
        let links = page.split("](../../tests/apps/programs/").skip(1);
        let listed: std::collections::BTreeSet<_> = links
            .map(|it| it.split(')').next().unwrap().into())
            .collect();
        let programs = std::fs::read_dir(format!("{}/programs", crate::site::SUITE)).unwrap();
        assert_eq!(listed, programs.map(|it| it.unwrap().file_name()).collect());
    }

    #[test]
    fn each_program_of_the_store_meets_a_killed_leader_and_a_rolling_restart() {
        let programs = std::fs::read_dir(format!("{}/programs", crate::site::SUITE)).unwrap();
        let mut programs: Vec<_> = programs.map(|it| it.unwrap()).collect();
        programs.retain(|it| it.file_name().to_string_lossy().starts_with("etcd-"));
        assert!(programs.len() >= 12);
        for program in programs {
            let task = std::fs::read_to_string(program.path().join("task.txt")).unwrap();
            for step in ["kill_leader", "rolling_restart"] {
                assert!(task.contains(step), "{program:?} lacks {step}");
            }
        }
    }
}

mod programs {
    transcripts! {
        airflow,
        helm,
        jupyterhub,
        kafka,
        mariadb,
        mongodb,
        nats,
        opentofu,
        patroni,
        prometheus,
        rabbitmq,
        spark,
        stern,
        vault,
    }
}

mod operators {
    transcripts! {
        argo_cd,
        cert_manager,
        cloudnative_pg,
        flux,
        gatekeeper,
        prometheus_operator,
        reloader,
        sealed_secrets,
        tekton,
        velero,
    }
}

/// Replacements of built-in parts, installed as the manual says, and with its flag or step forgotten.
mod replacements {
    transcripts! {
        coredns,
        coredns_forgotten: "coredns/forgotten",
        flannel,
        flannel_forgotten: "flannel/forgotten",
        kube_proxy,
        kube_proxy_forgotten: "kube-proxy/forgotten",
        kube_router,
        kube_router_forgotten: "kube-router/forgotten",
        local_path,
        local_path_forgotten: "local-path/forgotten",
        metallb,
        metallb_forgotten: "metallb/forgotten",
        metrics_server,
        traefik,
        traefik_forgotten: "traefik/forgotten",
        traefik_gateway: "traefik/gateway",
    }
}

/// Client libraries, each in a release that is about two years old and in the newest.
mod clients {
    transcripts! {
        client_fabric8,
        client_go,
        client_java,
        client_javascript,
        client_python,
        client_ruby,
        client_rust,
    }
}

/// Programs that use the store, on three members, across a killed leader and a rolling restart.
mod store {
    transcripts! {
        etcd_coredns,
        etcd_flannel,
        etcd_jetcd,
        etcd_kubernetes,
        etcd_node,
        etcd_patroni,
        etcd_python,
        etcd_seaweedfs,
        etcd_tooz,
        etcd_traefik,
        etcd_vault,
        etcd_vitess,
    }
}

/// The original beside Pintle's own.
mod oracles {
    transcripts! {
        kubelet,
    }
}
