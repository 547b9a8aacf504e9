# shellcheck shell=bash
cat >jupyterhub_config.py <<END
c.JupyterHub.authenticator_class = "null"
c.JupyterHub.hub_ip = "0.0.0.0"
c.JupyterHub.hub_connect_ip = "jupyterhub-0.jupyterhub"
c.JupyterHub.cleanup_servers = False
c.JupyterHub.cookie_secret = b"0" * 32
c.ConfigurableHTTPProxy.pid_file = "/tmp/proxy.pid"
c.JupyterHub.services = [{"name": "test", "api_token": "test-token"}]
c.JupyterHub.load_roles = [{"name": "test", "services": ["test"], "scopes": ["admin:users", "admin:servers", "access:servers"]}]
c.JupyterHub.spawner_class = "kubespawner.KubeSpawner"
c.KubeSpawner.image = "jupyterhub:test"
c.KubeSpawner.cmd = ["jupyterhub-singleuser", "--allow-root", "--ServerApp.root_dir=/home"]
c.KubeSpawner.http_timeout = 200
c.KubeSpawner.storage_pvc_ensure = True
c.KubeSpawner.storage_capacity = "1Gi"
c.KubeSpawner.volumes = [{"name": "home", "persistentVolumeClaim": {"claimName": "claim-{username}"}}]
c.KubeSpawner.volume_mounts = [{"name": "home", "mountPath": "/home"}]
END
exec jupyterhub
