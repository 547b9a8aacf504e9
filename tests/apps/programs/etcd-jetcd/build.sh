# shellcheck shell=bash
debian openjdk-21-jdk-headless
maven /opt/client io.etcd:jetcd-core:0.8.6
cp "$recipe/src/Main.java" "$image/opt/client"
in_image javac -Xlint:all,-path,-processing,-classfile -Werror -cp '/opt/client/*' /opt/client/Main.java
