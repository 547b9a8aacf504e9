# shellcheck shell=bash
debian ruby-kubeclient
# The new release is that of Debian's unstable suite.
echo 'deb http://deb.debian.org/debian sid main' >"$image/var/cache/sid.list"
in_image sh -ec 'cd /var/cache; unstable="-o Dir::Etc::SourceList=/var/cache/sid.list"
  apt-get $unstable --quiet=2 update; apt-get $unstable download ruby-kubeclient/sid; dpkg-deb --extract ruby-kubeclient_*.deb new'
install -D "$recipe/src/client.rb" "$image/opt/old/client"
install -D "$recipe/src/client.rb" "$image/opt/new/client"
cp -r "$image"/var/cache/new/usr/share/rubygems-integration/all/gems/kubeclient-*/lib/* "$image/opt/new"
