# Facts in which Pintle may differ from the recording. docs/differences.md lists them for users.

# containerd 1.6 does not report a container's user; 2.0 does.
- scenarios: ['*']
  facts: [Pod/*.containers.*.user]
