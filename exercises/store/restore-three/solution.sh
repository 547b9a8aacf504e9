: "${EXERCISE:?run this with exercises/run solution --apply}"

peer_url() { pintle cluster node list cka | awk -v name="$1" '$1 == name { print "https://" $4 ":2380" }'; }
members=server-1=$(peer_url server-1),server-2=$(peer_url server-2),server-3=$(peer_url server-3)

# Every member is restored from the same file, with the same list of members, before any of them starts.
for server in server-1 server-2 server-3; do
  pintle cluster shell cka $server -- sh -e <<END
systemctl stop pintle
mv /var/lib/pintle/store /var/lib/store.old
etcdutl snapshot restore /var/lib/backup.db --data-dir /var/lib/pintle/store --bump-revision 1000000000 --mark-compacted \
  --name $server --initial-advertise-peer-urls $(peer_url $server) --initial-cluster $members --initial-cluster-token restored
END
done

# The first server is not ready before the second runs, so do not wait for it.
for server in server-1 server-2 server-3; do
  pintle cluster shell cka $server -- systemctl start --no-block pintle
done
