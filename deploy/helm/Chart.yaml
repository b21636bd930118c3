apiVersion: v2
name: holdfast
description: A cluster of Holdfast, which serves the clients of Cassandra, ZooKeeper, etcd, Kafka, PostgreSQL, Spanner, S3, GCS and HDFS
version: 0.2.0
appVersion: 0.2.0
kubeVersion: ">=1.25.0-0"
