# shellcheck shell=bash
pypi apache-airflow-core==3.3.2 apache-airflow==3.3.2 apache-airflow-providers-cncf-kubernetes==10.18.0 kubernetes==35.0.0
image library/xcom:test
