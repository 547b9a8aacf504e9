# shellcheck shell=bash
conda seaweedfs=4.18
