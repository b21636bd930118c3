<!-- Google's Java client and JDBC driver of Spanner, for `cargo xtask application spanner-clients`. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>it</groupId>
  <artifactId>spanner-clients</artifactId>
  <version>1</version>
  <dependencies>
    <!-- The client comes first, so that Maven takes its versions of the libraries that both use. -->
    <dependency><groupId>com.google.cloud</groupId><artifactId>google-cloud-spanner</artifactId><version>6.127.0</version></dependency>
    <dependency><groupId>com.google.cloud</groupId><artifactId>google-cloud-spanner-jdbc</artifactId><version>2.40.0</version></dependency>
  </dependencies>
</project>
