: "${EXERCISE:?run this with exercises/run solution --apply}"

# Each node has a route to the pod range of every other (`ip route`), and forwards what arrives to its pods.
# node-1 does not forward from eth0.
pintle cluster shell cka node-1 -- sh -e <<'END'
grep . /proc/sys/net/ipv4/ip_forward /proc/sys/net/ipv4/conf/*/forwarding
echo 1 > /proc/sys/net/ipv4/conf/eth0/forwarding
END
