# shellcheck shell=bash
conda mongodb=8.0.23
pypi pymongo==4.15.3
image library/mongodb:test
