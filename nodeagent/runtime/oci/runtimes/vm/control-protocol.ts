/**
 * The protocol between a node and one of its virtual machines, and the Perl code that both ends share. Each request is
 * a TCP connection over a link that only the two have. A frame is a letter, a length of 32 bits, and a payload.
 *
 *   to the guest     F  a file for the request      R  the request's words, each followed by NUL
 *                    I  input; empty at its end     W  the terminal's size
 *   from the guest   S  the process or connection exists     O, E  its standard output and standard error
 *                    X  its exit code, and whether the kernel killed one of the container's processes for lack of memory
 *                    N  why the request failed
 *
 * The node resets a connection instead of closing it, so that the guest notices that even behind unread input. The guest
 * then kills the request's processes.
 *
 * Invariant: the node does not trust the guest. It limits each frame, and takes no path or PID from one.
 */

export const controlLink = {
  node: '192.0.0.1',
  guest: '192.0.0.2',
  prefix: 30,
  port: 1,
  guestMac: '02:00:c0:00:00:02',
} as const;

/** The system calls have the numbers of x86-64, the only architecture of QEMU's microvm. The guest has no Perl modules. */
export const sharedPerl: string = String.raw`
my ($poll, $sendmsg, $recvmsg, $setsid, $prctl, $setns, $pidfd_open) = (7, 46, 47, 112, 157, 308, 434);
my ($AF_UNIX, $AF_INET, $SOCK_STREAM, $SOL_SOCKET, $SCM_RIGHTS, $IPPROTO_TCP, $TCP_NODELAY) = (1, 2, 1, 1, 1, 6, 1);
my ($EINTR, $POLLIN, $CLONE_NEWNET, $PR_SET_PDEATHSIG, $SIGKILL) = (4, 1, 0x40000000, 1, 9);
my $chunk_bytes = 65536;

sub inet_address { pack('S n C4 x8', $AF_INET, $_[1], split /\./, $_[0]) }
sub unix_address { pack('S Z*', $AF_UNIX, $_[0]) }
sub opened { open(my $handle, $_[0], $_[1]) or die "$_[1]: $!\n"; return $handle }
sub read_file { open(my $handle, '<', $_[0]) or return ''; local $/; return <$handle> // '' }
sub write_file { write_all(opened('>', $_[0]), $_[1]) or die "$_[0]: $!\n" }
sub forked { fork // die "fork: $!\n" }

# Takes a timeout in milliseconds, and pairs of a descriptor and its events. Returns what has happened to each.
sub poll_for {
  my ($timeout, @pairs) = @_;
  my $list = pack('(i s x2)*', @pairs);
  1 while syscall($poll, $list, @pairs / 2, $timeout) < 0 && $! == $EINTR;
  return unpack('(x6 s)*', $list);
}

sub write_all {
  my ($handle, $bytes) = @_;
  for (my $at = 0; $at < length $bytes;) {
    my $count = syswrite($handle, $bytes, length $bytes, $at);
    return 0 if !defined $count && $! != $EINTR;
    $at += $count // 0;
  }
  return 1;
}

sub send_frame { write_all($_[0], pack('a N/a', $_[1], $_[2])) }

# Returns the next frame's type and payload, or nothing once the connection has ended. $wait blocks until data arrives.
sub read_frame {
  my ($socket, $max_bytes, $wait) = @_;
  my ($frame, $size) = ('', 5);
  while (length $frame < $size) {
    return if $wait && !$wait->();
    my $count = sysread($socket, $frame, $size - length $frame, length $frame);
    next if !defined $count && $! == $EINTR;
    return if !$count;
    $size += unpack('x N', $frame) if length $frame == 5;
    return if $size > $max_bytes + 5;
  }
  return unpack('a x4 a*', $frame);
}

# Sends or receives one descriptor over a Unix socket, and returns its number.
sub pass_descriptor {
  my ($call, $socket, $descriptor) = @_;
  my $name = 'terminal';
  my $vector = pack('P Q', $name, length $name);
  my $control = pack('Q i i i x4', 20, $SOL_SOCKET, $SCM_RIGHTS, $descriptor);
  my $message = pack('x16 P Q P Q x8', $vector, 1, $control, length $control);
  syscall($call, fileno $socket, $message, 0) > 0 or die "cannot pass the terminal: $!\n";
  return unpack('x16 i', $control);
}

# Runs a function in a child process that ends with its parent.
sub in_background {
  my $parent = $$;
  return if forked();
  syscall($prctl, $PR_SET_PDEATHSIG, $SIGKILL);
  $_[0]->() if getppid == $parent;
  exit;
}
`;
