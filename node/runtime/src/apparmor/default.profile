# The RuntimeDefault profile: a container may use what its user and capabilities allow, except that it cannot
# mount, change the kernel's settings, or signal and trace processes outside this profile.
profile pintle-default-1 flags=(attach_disconnected, mediate_deleted) {
  capability,
  file,
  network,
  umount,

  signal (receive),
  signal (send) peer=pintle-default-1,
  ptrace (readby, tracedby),
  ptrace (read, trace) peer=pintle-default-1,

  deny mount,
  # seccomp cannot see the address family of a socketcall.
  deny network alg,

  deny /proc/* w,
  deny /proc/{acpi,bus,fs,irq,scsi}/** w,
  deny /proc/sys/{abi,debug,dev,fs,net,user,vm}/** w,
  deny /proc/sys/kernel/{[^s]**,s[^h]**} w,
  deny /proc/{kcore,sysrq-trigger} rwlk,

  deny /sys/{[^f]*,fs/[^c]*}/** wlk,
  deny /sys/{firmware,kernel/security,devices/virtual/powercap}/** rwlk,
}
