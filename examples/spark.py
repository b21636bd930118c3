"""Writes one Parquet table through HDFS, S3 and Google Cloud Storage, and joins it with Kafka, SQL and CQL.

The connector for Cassandra does not support Spark 4, so this job uses Spark 3.5. `--packages` cannot select the shaded
jar of Google's connector, so Maven downloads that jar:

    pip install pyspark==3.5.10
    mvn dependency:copy -Dartifact=com.google.cloud.bigdataoss:gcs-connector:4.0.4:jar:shaded -DoutputDirectory=.
    packages=org.apache.hadoop:hadoop-aws:3.3.4,org.apache.spark:spark-sql-kafka-0-10_2.12:3.5.10
    packages=$packages,org.postgresql:postgresql:42.7.15,com.datastax.spark:spark-cassandra-connector_2.12:3.5.1
    spark-submit --packages $packages --jars gcs-connector-4.0.4-shaded.jar spark.py

Variables such as HOLDFAST_S3=HOST:PORT select other addresses. Kafka, PostgreSQL and CQL take several addresses, with
commas between them. HOLDFAST_HDFS may be a nameservice."""

import os

from pyspark.sql import SparkSession

HDFS = os.getenv('HOLDFAST_HDFS', '127.0.0.1:8020')
WEBHDFS = os.getenv('HOLDFAST_WEBHDFS', '127.0.0.1:9870')
S3 = os.getenv('HOLDFAST_S3', '127.0.0.1:9000')
GCS = os.getenv('HOLDFAST_GCS', '127.0.0.1:4443')
KAFKA = os.getenv('HOLDFAST_KAFKA', '127.0.0.1:9092')
POSTGRESQL = os.getenv('HOLDFAST_POSTGRESQL', '127.0.0.1:5432')
CQL = os.getenv('HOLDFAST_CQL', '127.0.0.1:9042')

spark = SparkSession.builder.config(map={
    'spark.hadoop.fs.s3a.endpoint': f'http://{S3}',
    'spark.hadoop.fs.s3a.path.style.access': 'true',
    'spark.hadoop.fs.s3a.access.key': 'any',
    'spark.hadoop.fs.s3a.secret.key': 'any',
    'spark.hadoop.fs.gs.impl': 'com.google.cloud.hadoop.fs.gcs.GoogleHadoopFileSystem',
    'spark.hadoop.fs.gs.storage.root.url': f'http://{GCS}/',
    'spark.hadoop.fs.gs.auth.type': 'UNAUTHENTICATED',
    'spark.sql.catalog.cql': 'com.datastax.spark.connector.datasource.CassandraCatalog',
    'spark.cassandra.connection.host': CQL,
}).getOrCreate()


def write_orders(url, rows, mode, **options):
    orders = spark.createDataFrame(rows, 'id INT, customer INT, product INT, amount INT, month INT')
    orders.write.options(**options).partitionBy('month').parquet(url, mode)


# All URLs name the same directory. The first directory of an HDFS path is the bucket.
hdfs, s3, gcs = f'hdfs://{HDFS}/sales/orders', 's3a://sales/orders', 'gs://sales/orders'
write_orders(hdfs, [(1, 1, 1, 10, 1), (2, 2, 2, 20, 1), (3, 1, 2, 999, 2)], 'overwrite')
write_orders(s3, [(4, 2, 1, 40, 1), (5, 1, 1, 50, 3)], 'append')
write_orders(gcs, [(3, 1, 2, 30, 2)], 'overwrite', partitionOverwriteMode='dynamic')  # Replaces only month 2.
for url in [hdfs, s3, gcs, f'webhdfs://{WEBHDFS}/sales/orders']:
    print(url.split(':')[0], [order.amount for order in spark.read.parquet(url).orderBy('id').collect()])
spark.read.parquet(hdfs).createTempView('orders')

# A Kafka topic has an event for each order that was paid.
kafka = {'kafka.bootstrap.servers': KAFKA}
payments = spark.createDataFrame([('1',), ('2',), ('3',), ('4',)], 'value STRING')
payments.write.save(format='kafka', topic='payments', **kafka)
spark.read.load(format='kafka', subscribe='payments', **kafka).createTempView('payments')

# An SQL table has the customers.
jdbc = {'url': f'jdbc:postgresql://{POSTGRESQL}/postgres', 'driver': 'org.postgresql.Driver', 'user': 'postgres'}
customers = spark.createDataFrame([(1, 'Alice'), (2, 'Bob')], 'id INT, name STRING')
customers.write.save(format='jdbc', dbtable='customers', mode='overwrite', **jdbc)
spark.read.load(format='jdbc', dbtable='customers', **jdbc).createTempView('customers')

# A CQL table has the products. The connector writes to a quorum, so the table needs a node for each replica.
replication = f"class = 'SimpleStrategy', replication_factor = '{min(3, len(CQL.split(',')))}'"
spark.sql(f'CREATE DATABASE IF NOT EXISTS cql.shop WITH DBPROPERTIES ({replication})')
spark.sql('CREATE TABLE IF NOT EXISTS cql.shop.products (id INT, name STRING) USING cassandra PARTITIONED BY (id)')
spark.createDataFrame([(1, 'tea'), (2, 'coffee')], 'id INT, name STRING').writeTo('cql.shop.products').append()

paid = spark.sql("""
    SELECT customers.name, products.name, sum(amount)
    FROM orders
    JOIN customers ON customers.id = customer
    JOIN cql.shop.products ON products.id = product
    WHERE orders.id IN (SELECT int(string(value)) FROM payments)
    GROUP BY 1, 2 ORDER BY 1, 2""")
for row in paid.collect():
    print(*row)
