#!/usr/bin/env bash
# Usage: run.sh EXERCISES DOMAIN NAME
# Gives the nearly right answers to an exercise that has just been solved: the function `nearly_NAME` of DOMAIN.sh.
set -euo pipefail

EXERCISES=$(readlink -f "$1") DOMAIN=$2 NAME=$3
export KUBECONFIG=${XDG_STATE_HOME:-$HOME/.local/state}/pintle-exercises/kubeconfig
# shellcheck source=/dev/null
. "$EXERCISES/lib.sh"
# shellcheck source=/dev/null
. "$(dirname "$0")/$DOMAIN.sh"

# refused ANSWER COMPLAINT: waits until the check makes this complaint. If a passing state, such as a rollout, could
# cause it too, wait for the end of that first.
refused() {
  local deadline=$((SECONDS + 120)) report
  until ! report=$("$EXERCISES/run" check) && [[ $report == "Not yet: $2." ]]; do
    ((SECONDS < deadline)) || die "$NAME, $1: expected \"$2\", but the check says \"$report\""
    sleep 0.5
  done
  refusals=$((refusals + 1))
}

# accepted ANSWER: waits until the check passes.
accepted() {
  local report
  report=$("$EXERCISES/run" check --wait 120) || die "$NAME, $1: the answer is valid, but the check says \"$report\""
}

# For an answer to which no way leads back from the solution.
start_again() {
  "$EXERCISES/run" start "$NAME"
}

# replace OBJECT PATCH: creates it again with a merge patch, for fields that cannot change.
replace() {
  local patched
  patched=$(kubectl get "$1" -o json | kubectl patch --local -f - --type=merge -p "$2" -o json)
  kubectl delete "$1" --now
  kubectl create -f - <<<"$patched"
}

# set_field OBJECT POINTER JSON [FLAG...]
set_field() {
  kubectl patch "$1" --type=json -p "[{\"op\": \"add\", \"path\": \"$2\", \"value\": $3}]" "${@:4}"
}

# unset_field OBJECT POINTER
unset_field() {
  kubectl patch "$1" --type=json -p "[{\"op\": \"remove\", \"path\": \"$2\"}]"
}

# rerun POD SPEC_FIELDS [CONTAINER_FIELDS]: replaces it with an idle pod that has these fields, in YAML's flow style.
rerun() {
  kubectl delete pod "$1" --now --ignore-not-found
  kubectl create -f - <<END
apiVersion: v1
kind: Pod
metadata: {name: $1}
spec: {containers: [{name: main, image: 'busybox:1', command: [sleep, '86400'], ${3:-}}], $2}
END
  await is_ready "pod/$1"
}

answers=nearly_${NAME//-/_} refusals=0
declare -F "$answers" >/dev/null || die "$NAME has no nearly right answer: define $answers in tests/exercises/$DOMAIN.sh"
"$answers"
((refusals > 0)) || die "$answers has no answer that is refused"
