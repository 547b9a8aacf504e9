: "${EXERCISE:?run this with exercises/run solution --apply}"

# The kubelet has stopped reporting. Its service is stopped, and fails to start: a number has the letter O in it.
kubectl describe node node-1 | grep Ready
pintle cluster shell cka node-1 -- sh <<'END'
systemctl status kubelet
systemctl start kubelet
sed -i 's/max-pods=11O/max-pods=110/' /var/lib/pintle-node/config.yaml
systemctl restart kubelet
END
