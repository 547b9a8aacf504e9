# shellcheck shell=bash
conda stern=1.34.0
