"""Two pods, the second of which gets the first one's result through XCom."""

from airflow.providers.cncf.kubernetes.operators.pod import KubernetesPodOperator
from airflow.sdk import DAG, task

with DAG("sums"):

    def pod(name, script):
        return KubernetesPodOperator(
            task_id=name, image="debian:13", cmds=["sh", "-ec", script], in_cluster=False, do_xcom_push=True,
            labels={"step": name}, retries=1, retry_delay=1, startup_check_interval_seconds=1,
        )

    @task
    def save(result):
        with open("result", "w") as file:
            print(result, file=file)

    first = pod("first", "echo waiting; until [ -e /tmp/go ]; do sleep 1; done; cp /tmp/go /airflow/xcom/return.json")
    second = pod("second", "echo $(({{ ti.xcom_pull('first') }} * 2)) > /airflow/xcom/return.json")
    first >> second
    save(second.output)
