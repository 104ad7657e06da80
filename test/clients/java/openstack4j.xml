<project>
  <!-- The Java SDK of the REST API. -->
  <modelVersion>4.0.0</modelVersion>
  <groupId>milena</groupId>
  <artifactId>openstack4j-set</artifactId>
  <version>1.0.26</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>com.huawei</groupId>
      <artifactId>openstack4j</artifactId>
      <version>1.0.26</version>
    </dependency>
  </dependencies>
</project>
