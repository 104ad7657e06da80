<project>
  <!-- A server of the SQS API that keeps its messages in memory. -->
  <modelVersion>4.0.0</modelVersion>
  <groupId>milena</groupId>
  <artifactId>elasticmq-set</artifactId>
  <version>1.6.14</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>org.elasticmq</groupId>
      <artifactId>elasticmq-server_2.13</artifactId>
      <version>1.6.14</version>
    </dependency>
  </dependencies>
</project>
