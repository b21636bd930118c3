"""Defines a DAG whose tasks pass values through Airflow's database. One task is mapped over a list, and one needs a
retry."""

from datetime import datetime, timedelta

from airflow.sdk import Variable, dag, task


@task
def numbers():
    return [1, 2]


@task
def multiply(number):
    return number * int(Variable.get("factor"))


@task(retries=1, retry_delay=timedelta(0))
def total(products, ti):
    if ti.try_number == 1:
        raise RuntimeError("the first try fails on purpose")
    Variable.set("total", str(sum(products)))


@dag(schedule="@once", start_date=datetime(2024, 1, 1), is_paused_upon_creation=False)
def sums():
    total(multiply.expand(number=numbers()))


sums()
