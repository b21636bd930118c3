<!-- The connectors for `cargo xtask application spark`. `examples/spark.py` names the same versions. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>it</groupId>
  <artifactId>spark</artifactId>
  <version>1</version>
  <dependencies>
    <dependency><groupId>org.apache.hadoop</groupId><artifactId>hadoop-aws</artifactId><version>3.3.4</version></dependency>
    <dependency><groupId>org.apache.spark</groupId><artifactId>spark-sql-kafka-0-10_2.12</artifactId><version>3.5.10</version></dependency>
    <dependency><groupId>org.postgresql</groupId><artifactId>postgresql</artifactId><version>42.7.15</version></dependency>
    <dependency><groupId>com.datastax.spark</groupId><artifactId>spark-cassandra-connector_2.12</artifactId><version>3.5.1</version></dependency>
    <dependency>
      <groupId>com.google.cloud.bigdataoss</groupId><artifactId>gcs-connector</artifactId><version>4.0.4</version>
      <!-- This jar contains its dependencies under other names, because Spark has an older Guava. -->
      <classifier>shaded</classifier>
      <exclusions><exclusion><groupId>*</groupId><artifactId>*</artifactId></exclusion></exclusions>
    </dependency>
  </dependencies>
</project>
