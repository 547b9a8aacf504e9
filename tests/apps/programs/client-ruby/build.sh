# shellcheck shell=bash
debian ruby-kubeclient
# The newest release is that of Debian's unstable suite.
package=$scratch/kubeclient.deb
curl --fail --silent --show-error --output "$package" http://deb.debian.org/debian/pool/main/r/ruby-kubeclient/ruby-kubeclient_4.13.0-4_all.deb
sha256sum --check --quiet <<<"beaee3a663f55cf4589eb4255bcc89868b4433678b1702623a7d26867c996893 $package"
dpkg-deb --extract "$package" "$scratch/new"
install -D "$recipe/src/client.rb" "$image/opt/old/client"
install -D "$recipe/src/client.rb" "$image/opt/new/client"
cp -r "$scratch"/new/usr/share/rubygems-integration/all/gems/kubeclient-*/lib/* "$image/opt/new"
