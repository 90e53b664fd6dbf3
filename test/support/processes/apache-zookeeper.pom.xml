<!-- A server of Apache ZooKeeper with its dependencies: `mvn dependency:copy-dependencies` downloads it. -->
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>conclave</groupId>
  <artifactId>apache-zookeeper</artifactId>
  <version>1</version>
  <properties>
    <zookeeper.version>3.9.5</zookeeper.version>
  </properties>
  <dependencies>
    <dependency>
      <groupId>org.apache.zookeeper</groupId>
      <artifactId>zookeeper</artifactId>
      <version>${zookeeper.version}</version>
    </dependency>
    <!-- The server needs these two at run time, but does not declare them. -->
    <dependency>
      <groupId>io.dropwizard.metrics</groupId>
      <artifactId>metrics-core</artifactId>
      <version>4.1.12.1</version>
    </dependency>
    <dependency>
      <groupId>org.xerial.snappy</groupId>
      <artifactId>snappy-java</artifactId>
      <version>1.1.10.5</version>
    </dependency>
  </dependencies>
</project>
