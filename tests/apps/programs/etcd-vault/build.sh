# shellcheck shell=bash
conda vault=1.21.4
