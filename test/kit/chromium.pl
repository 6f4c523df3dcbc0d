#!/usr/bin/perl
# Starts Chromium with a seccomp filter that denies routing sockets. Chromium uses one to watch the machine's
# addresses, and aborts its requests with ERR_NETWORK_CHANGED whenever a cluster adds or removes a network.
use strict;
use Config;

my ($socket, $prctl) = $Config{archname} =~ /^aarch64/ ? (198, 167) : (41, 157);
my ($load, $equals, $return) = (0x20, 0x15, 0x06);
my @filter = (
  [$load, 0, 0, 0],  [$equals, 0, 5, $socket],
  [$load, 0, 0, 16], [$equals, 0, 3, 16],    # first argument: AF_NETLINK
  [$load, 0, 0, 32], [$equals, 0, 1, 0],     # third argument: NETLINK_ROUTE
  [$return, 0, 0, 0x50000 | 13],             # fail with EACCES
  [$return, 0, 0, 0x7fff0000],               # allow
);
my $code = join '', map { pack 'SCCL', @$_ } @filter;
my $program = pack 'S x6 P', scalar @filter, $code;
syscall($prctl, 38, 1, 0, 0, 0) == 0 or die "PR_SET_NO_NEW_PRIVS: $!";
syscall($prctl, 22, 2, $program, 0, 0) == 0 or die "PR_SET_SECCOMP: $!";
exec '/usr/bin/chromium', @ARGV or die "/usr/bin/chromium: $!";
