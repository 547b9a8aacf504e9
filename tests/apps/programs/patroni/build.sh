# shellcheck shell=bash
debian patroni postgresql-17
image library/patroni:test
