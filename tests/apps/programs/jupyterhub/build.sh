# shellcheck shell=bash
pypi jupyterhub==5.4.3 jupyterhub-kubespawner==7.1.0 configurable-http-proxy==0.4.0 jupyter-server==2.17.0
image library/jupyterhub:test
