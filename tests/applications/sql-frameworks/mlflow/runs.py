"""Logs, searches and deletes runs of MLflow, and registers a model."""

import mlflow

client = mlflow.MlflowClient()
experiment = mlflow.set_experiment("rates").experiment_id
for rate in (1, 2, 4):
    with mlflow.start_run(run_name=f"rate {rate}", tags={"team": "Core"}) as run:
        mlflow.log_param("rate", rate)
        for step in range(1, 4):
            mlflow.log_metrics({"loss": 12 / rate / step, "undefined": float("nan")}, step=step)

found = client.search_runs([experiment], "metrics.loss < 3 AND tags.team ILIKE 'c%'", order_by=["metrics.loss"])
print("found", [each.data.params["rate"] for each in found])
print("history", [metric.value for metric in client.get_metric_history(run.info.run_id, "loss")])
client.create_registered_model("best")
for each in found:
    client.create_model_version("best", each.info.artifact_uri, each.info.run_id)
client.set_registered_model_alias("best", "champion", "1")
print("champion", client.get_run(client.get_model_version_by_alias("best", "champion").run_id).info.run_name)
client.delete_run(client.search_runs([experiment], "params.rate = '1'")[0].info.run_id)
