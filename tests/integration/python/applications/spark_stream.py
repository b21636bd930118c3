"""Copies a Kafka topic to Parquet files with a streaming query, for `applications/spark_jobs.py`. The checkpoints are
in HDFS.

With the argument `fill`, the job first fills the topic. At the end, it counts lost and doubled records."""

import os
import sys

from pyspark.sql import SparkSession

RECORDS, RECORDS_PER_BATCH = 1000, 100
FOLDER = f"hdfs://{os.environ['HOLDFAST_HDFS']}/stream"
KAFKA = {"kafka.bootstrap.servers": os.environ["HOLDFAST_KAFKA"]}

spark = SparkSession.builder.getOrCreate()
if sys.argv[1:] == ["fill"]:
    spark.range(RECORDS).selectExpr("string(id) AS value").write.save(format="kafka", topic="numbers", **KAFKA)

source = spark.readStream.format("kafka").options(subscribe="numbers", startingOffsets="earliest", **KAFKA)
numbers = source.option("maxOffsetsPerTrigger", RECORDS_PER_BATCH).load().selectExpr("int(string(value)) AS number")
sink = numbers.writeStream.option("checkpointLocation", f"{FOLDER}/checkpoints").trigger(availableNow=True)
sink.start(f"{FOLDER}/numbers", "parquet").awaitTermination()

copied = [row.number for row in spark.read.parquet(f"{FOLDER}/numbers").collect()]
lost, doubled = len(set(range(RECORDS)) - set(copied)), len(copied) - len(set(copied))
print(f"{len(copied)} records, {lost} lost, {doubled} doubled")
