#!/usr/bin/env bash
# Runs a command, and appends its wall, user and system seconds and its name to the file $PINTLE_TIMES.
# The name is $PINTLE_TIMED, or that of the test which nextest runs.
name=${PINTLE_TIMED:-$NEXTEST_BINARY_ID $NEXTEST_TEST_NAME}
file=${PINTLE_TIMES:-/dev/null}
unset PINTLE_TIMED PINTLE_TIMES
TIMEFORMAT="%1R %1U %1S $name"
# A test that times out prints its logs before it ends, so this script must outlast the signal.
trap : TERM
{ time "$@" 2>&3 3>&-; } 3>&2 2>>"$file"
