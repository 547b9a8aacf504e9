# shellcheck shell=bash
# Usage: lines.sh say|check NODE ROUND
# The web server of a node logs 20 lines. They arrive once and in order, in the CRI's format, from a file whose name
# identifies the container.
pod=$(web_pod "$2")
lines=$(seq -f "round-$3-$2-%g" 20)
if [ "$1" = say ]; then
  kubectl exec "$pod" -- sh -c "echo '$lines' > /proc/1/fd/1"
else
  id=$(field "pod/$pod" '{.status.containerStatuses[0].containerID}')
  kubectl exec deployment/collector -- grep "round-$3-$2-" /tmp/collected |
    sed "s|^/var/log/containers/${pod}_default_web-${id#*://}.log [0-9TZ:.+-]* stdout F ||" | diff - <(echo "$lines")
fi
