/**
 * The Perl program that is process 1 of a virtual machine. It sets up the guest, and serves the node's requests
 * (control-protocol.ts) with runc. Its root is the node's read-only export (shared-files.ts).
 *
 * The containers share the namespaces in /run/task, whose network has the task's interface. They cannot reach the link
 * to the node, which stays in the guest's first namespace.
 */
import { controlLink, sharedPerl } from './control-protocol.ts';

/** The paths in the guest that the node refers to. */
export const guestPaths = {
  /** What the node exports to this machine alone. */
  share: '/share',
  /** Lines of `sysctl NAME VALUE` and `ip ARGUMENTS`, for the task's network namespace. */
  network: '/share/network',
  namespaces: '/run/task',
  sharedMemory: '/run/shm',
  cgroup: '/task',
} as const;

export const guestScript: string = String.raw`${sharedPerl}
my ($adjtimex, $settimeofday, $gettimeofday, $mount, $umount2, $unshare) = (159, 164, 96, 165, 166, 272);
my ($CLONE_NEWIPC, $CLONE_NEWPID, $PR_SET_CHILD_SUBREAPER, $TIOCSWINSZ) = (0x8000000, 0x20000000, 36, 0x5414);
my ($MS_NOSUID_NODEV, $MNT_DETACH, $WNOHANG, $ADJ_OFFSET_SINGLESHOT, $AF_INET6, $SHUT_WR) = (6, 2, 1, 0x8001, 10, 1);
my $shared_memory = $ENV{shared_memory};
%ENV = (PATH => '/bin');

sub mount_new {
  my ($type, $target, $flags, $options) = (@_, 0, '');
  mkdir $target;
  syscall($mount, $type, $target, $type, $flags, $options || 0) == 0 or die "mount $target: $!\n";
}
sub ip { system('ip', @_) == 0 or die "ip @_ failed\n" }
sub enter { syscall($setns, fileno $_[0], $CLONE_NEWNET) == 0 or die "setns: $!\n" }

# Starts the process that owns the task's namespaces, and reaps the orphans of a shared PID namespace.
sub start_pause {
  pipe(my $report, my $tell) or die "pipe: $!\n";
  if (!forked()) {
    syscall($unshare, $CLONE_NEWNET | $CLONE_NEWIPC | $CLONE_NEWPID) == 0 or die "unshare: $!\n";
    ($0, $SIG{CHLD}) = ('pause', 'IGNORE');
    my $pid = forked();
    sleep while !$pid;
    write_all($tell, "$pid\n");
    exit;
  }
  close $tell;
  return readline($report) + 0;
}

sub set_up_network {
  my ($pause) = @_;
  my ($own, $task) = map { opened('<', "/proc/$_/ns/net") } 1, $pause;
  opendir(my $list, '/sys/class/net') or die "/sys/class/net: $!\n";
  my @links = grep /^eth/, readdir $list;
  my ($control) = grep { read_file("/sys/class/net/$_/address") =~ /${controlLink.guestMac}/ } @links;
  my ($link) = grep { $_ ne $control } @links;
  my $settings = read_file('${guestPaths.network}');
  # An interface takes the defaults of a namespace when it arrives there.
  enter($task);
  write_file('/proc/sys/' . $1 =~ tr|.|/|r, $2) while $settings =~ /^sysctl (\S+) (.*)/mg;
  enter($own);
  ip('link', 'set', $link, 'netns', $pause) if $link;
  enter($task);
  ip('link', 'set', $link, 'name', 'eth0') if $link && $link ne 'eth0';
  ip(split ' ', $_) for $settings =~ /^ip (.*)/mg;
  enter($own);
  ip('address', 'add', '${controlLink.guest}/${controlLink.prefix}', 'dev', $control);
  ip('link', 'set', $control, 'up');
}

# Steps the clock the first time and after a long pause. Otherwise it slews, so that time does not run backwards.
sub set_clock {
  my ($seconds, $micros) = @_;
  syscall($gettimeofday, my $now = "\0" x 16, 0);
  my ($own_seconds, $own_micros) = unpack('q q', $now);
  my $offset = ($seconds - $own_seconds) * 1e6 + $micros - $own_micros;
  if (mkdir('/run/clock-is-set') || $offset > 2e6) {
    syscall($settimeofday, my $time = pack('q q', $seconds, $micros), 0);
  } else {
    syscall($adjtimex, my $change = pack('i x4 q x200', $ADJ_OFFSET_SINGLESHOT, $offset));
  }
}

sub exit_code { $_[0] & 127 ? 128 + ($_[0] & 127) : $_[0] >> 8 }
sub new_pipe { pipe(my $reader, my $writer) or die "pipe: $!\n"; return ($reader, $writer) }

# Starts runc. Returns its PID, and pipes for its standard output and standard error.
sub start_runc {
  my ($input, @words) = @_;
  my ($output, $output_end, $errors, $errors_end) = (new_pipe(), new_pipe());
  my $pid = forked();
  return ($pid, O => $output, E => $errors) if $pid;
  open(STDIN, '<&', $input) && open(STDOUT, '>&', $output_end) && open(STDERR, '>&', $errors_end) or die "dup: $!\n";
  $SIG{PIPE} = 'DEFAULT';
  exec('runc', '--root=/run/runc', '--log=/dev/null', @words) or die "runc: $!\n";
}

sub kill_session {
  my ($leader) = @_;
  opendir(my $list, '/proc') or return;
  my @members = grep { /^\d+$/ && (split ' ', read_file("/proc/$_/stat") =~ s/.*\)//sr)[3] == $leader } readdir $list;
  kill $SIGKILL, $leader, -$leader, @members;
}

# Sends the output of a child process to the node, and returns its exit code. Kills the process if the node has gone.
sub relay_output {
  my ($node, $pid, %streams) = @_;
  my $process = syscall($pidfd_open, $pid + 0, 0);
  # A container cannot end before its processes are reaped, so that must not wait for a slow reader on the node.
  my $status;
  local $SIG{CHLD} = sub { local ($!, $?); while ((my $child = waitpid(-1, $WNOHANG)) > 0) { $status = $? if $child == $pid } };
  # Other processes may keep the pipes open and full, so only a limited number of reads follows the exit.
  for (my $reads_left = 64; $reads_left > 0;) {
    my @types = sort keys %streams;
    my ($is_lost, $has_ended, @ready) = poll_for(-1, fileno $node, 0, $process, $POLLIN, map { (fileno $streams{$_}, $POLLIN) } @types);
    kill_session($pid), last if $is_lost;
    my @readable = map { $ready[$_] ? $types[$_] : () } 0 .. $#types;
    for my $type (@readable) {
      my $count = sysread($streams{$type}, my $bytes, $chunk_bytes);
      if ($count) { send_frame($node, $type, $bytes) } elsif (defined $count || $! != $EINTR) { delete $streams{$type} }
    }
    $reads_left = @readable ? $reads_left - 1 : 0 if $has_ended;
  }
  $SIG{CHLD} = 'DEFAULT';
  $status = $? if !defined $status && waitpid($pid, 0) == $pid;
  return exit_code($status);
}

sub relay_input {
  my ($node, $input) = @_;
  while (my ($type, $payload) = read_frame($node, $chunk_bytes)) {
    if ($type eq 'W') { ioctl($input, $TIOCSWINSZ, $payload) }
    elsif ($payload eq '' || !write_all($input, $payload)) { return }
  }
}

# Lets runc create a container or a further process in one, and adopts that process. Returns its exit code.
sub run_process {
  my ($node, $directory, $verb, $cid, $input) = @_;
  my @flags = $verb eq 'create' ? "--bundle=$directory" : ('--detach', "--process=$directory/config.json");
  my $console;
  if ($input eq 'terminal') {
    socket($console, $AF_UNIX, $SOCK_STREAM, 0) && bind($console, unix_address("$directory/console")) && listen($console, 1)
      or die "console: $!\n";
    push @flags, "--console-socket=$directory/console";
  }
  # The kernel mounts a volume on first use. If runc did that in a container's namespace, each would have its own mount.
  stat "$_/." for read_file("$directory/config.json") =~ m|"source":"(${guestPaths.share}/volumes/[^"]+)"|g;
  my ($reader, $writer) = $input eq 'pipe' ? new_pipe() : opened('<', '/dev/null');
  syscall($prctl, $PR_SET_CHILD_SUBREAPER, 1);
  my ($runc, %streams) = start_runc($reader, $verb, @flags, "--pid-file=$directory/pid", $cid);
  close $reader;
  waitpid($runc, 0);
  if ($?) {
    my $message = 'runc failed with exit code ' . exit_code($?);
    sysread($streams{E}, $message, 4096) if (poll_for(0, fileno $streams{E}, $POLLIN))[0] & $POLLIN;
    die "$message\n";
  }
  if ($console) {
    accept(my $sender, $console) or die "console: $!\n";
    $writer = opened('+<&=', pass_descriptor($recvmsg, $sender, -1));
    %streams = (O => $writer);
  }
  send_frame($node, 'S', '');
  in_background(sub { relay_input($node, $writer) }) if $writer;
  undef $writer;
  return relay_output($node, read_file("$directory/pid"), %streams);
}

# Connects the node to a port on the task's loopback interface.
sub relay_port {
  my ($node, $port) = @_;
  enter(opened('<', '${guestPaths.namespaces}/net'));
  my $server;
  for my $address (inet_address('127.0.0.1', $port), pack('S n x19 C x4', $AF_INET6, $port, 1)) {
    last if socket($server, unpack('S', $address), $SOCK_STREAM, 0) && connect($server, $address);
    undef $server;
  }
  $server or die "connection refused\n";
  setsockopt($server, $IPPROTO_TCP, $TCP_NODELAY, 1);
  send_frame($node, 'S', '');
  in_background(sub { relay_input($node, $server); shutdown($server, $SHUT_WR) });
  until ((poll_for(-1, fileno $node, 0, fileno $server, $POLLIN))[0]) {
    sysread($server, my $bytes, $chunk_bytes) or last;
    send_frame($node, 'O', $bytes);
  }
  return 0;
}

# virtiofsd keeps a container's files open until the guest has unmounted them, and has dropped them from its cache.
sub forget_container {
  syscall($umount2, my $root = "${guestPaths.share}/containers/$_[0]/root", $MNT_DETACH);
  write_file('/proc/sys/vm/drop_caches', 2);
}

sub answer {
  my ($node, $directory, $verb, @words) = @_;
  if ($verb eq 'clock') {
    set_clock(@words);
    return 0;
  }
  return relay_port($node, @words) if $verb eq 'connect';
  return run_process($node, $directory, $verb, @words) if $verb eq 'create' || $verb eq 'exec';
  my $code = relay_output($node, start_runc(opened('<', "$directory/config.json"), $verb, @words));
  forget_container($words[-1]) if $verb eq 'delete';
  return $code;
}

sub serve {
  my ($node) = @_;
  ($SIG{CHLD}, $SIG{PIPE}) = ('DEFAULT', 'IGNORE');
  setsockopt($node, $IPPROTO_TCP, $TCP_NODELAY, 1);
  my %frames;
  until (exists $frames{R}) {
    my ($type, $payload) = read_frame($node, 2**30) or return;
    $frames{$type} = $payload;
  }
  my @words = unpack('(Z*)*', $frames{R});
  my $directory = "/run/request-$$";
  my $code = eval {
    mkdir($directory, 0700) or die "$directory: $!\n";
    write_file("$directory/config.json", delete $frames{F} // '');
    answer($node, $directory, @words);
  };
  my $saw_oom_kill = $words[0] eq 'create' && read_file("/sys/fs/cgroup${guestPaths.cgroup}/$words[1]/memory.events") =~ /^oom_kill [1-9]/m;
  defined $code ? send_frame($node, 'X', pack('C C', $code, $saw_oom_kill ? 1 : 0)) : send_frame($node, 'N', $@);
  unlink map { "$directory/$_" } qw(config.json pid console);
  rmdir $directory;
  # Closing a connection that has unread input would discard the output that is not sent yet.
  poll_for(-1, fileno $node, 0);
}

mount_new('proc', '/proc');
mount_new('sysfs', '/sys');
mount_new('cgroup2', '/sys/fs/cgroup');
mount_new('devtmpfs', '/dev');
mount_new('devpts', '/dev/pts');
mount_new('tmpfs', '/dev/shm');
mount_new('tmpfs', '/run', $MS_NOSUID_NODEV, 'mode=755');
mount_new('tmpfs', '${guestPaths.sharedMemory}', $MS_NOSUID_NODEV, "size=$shared_memory");
write_file('/proc/self/oom_score_adj', -1000);
my $pause = start_pause();
symlink("/proc/$pause/ns", '${guestPaths.namespaces}') or die "symlink: $!\n";
socket(my $listener, $AF_INET, $SOCK_STREAM, 0) or die "socket: $!\n";
bind($listener, inet_address('0.0.0.0', ${controlLink.port})) && listen($listener, 128) or die "listen: $!\n";
set_up_network($pause);
$SIG{CHLD} = 'IGNORE';
while (1) {
  accept(my $node, $listener) or next;
  next if fork // 1;
  close $listener;
  serve($node);
  exit;
}
`;
