# shellcheck shell=bash
debian openjdk-21-jdk-headless
maven /opt/old io.fabric8:kubernetes-client:7.0.1 org.apache.commons:commons-compress:1.27.1
maven /opt/new io.fabric8:kubernetes-client:8.0.0 org.apache.commons:commons-compress:1.27.1
for release in old new; do
  cp "$recipe/src/Client.java" "$image/opt/$release"
  in_image javac -Xlint:all,-path,-processing,-classfile,-try -Werror -cp "/opt/$release/*" "/opt/$release/Client.java"
  printf '#!/bin/sh\nexec java -cp "%s" Client "$@"\n' "/opt/$release:/opt/$release/*" | install /dev/stdin "$image/opt/$release/client"
done
