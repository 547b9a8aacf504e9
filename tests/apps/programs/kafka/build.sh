# shellcheck shell=bash
debian openjdk-21-jre-headless kcat
maven /opt/kafka org.apache.kafka:kafka_2.13:4.3.2 org.slf4j:slf4j-simple:1.7.36
image library/kafka:test
