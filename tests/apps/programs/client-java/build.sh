# shellcheck shell=bash
debian openjdk-21-jdk-headless
# Without "-legacy", this release refuses every field that a later Kubernetes has added.
maven /opt/old io.kubernetes:client-java:22.0.1-legacy
maven /opt/new io.kubernetes:client-java:27.0.1
for release in old new; do
  cp "$recipe/src/Client.java" "$image/opt/$release"
  in_image javac -Xlint:all,-path,-processing,-classfile,-try -Werror -cp "/opt/$release/*" "/opt/$release/Client.java"
  printf '#!/bin/sh\nexec java -cp "%s" Client "$@"\n' "/opt/$release:/opt/$release/*" | install /dev/stdin "$image/opt/$release/client"
done
