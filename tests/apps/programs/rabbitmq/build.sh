# shellcheck shell=bash
debian rabbitmq-server amqp-tools
image library/rabbitmq:test
