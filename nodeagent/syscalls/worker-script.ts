/**
 * The Perl program of a system call worker (workers.ts). It reads one request from each line of its input, and
 * responds with one line. A line is a list of hexadecimal strings, separated by commas.
 *
 * Invariant: a worker exits after any failure, so a request never inherits another's namespace or open files. If the
 * agent dies, the worker finishes a request that it has received completely, and then exits.
 */

/** The operations, with their arguments. */
export type WorkerRequest =
  | [
      operation: 'mount',
      type: string,
      source: string,
      target: string,
      flags: number,
      data: string,
      cwd: string,
    ]
  | [operation: 'mountMapped', idMap: string, ...ownersSourceAndTarget: string[]]
  | [operation: 'makeNetwork', path: string, usersPath: string, idMap: string, ...sysctls: string[]]
  | [operation: 'deleteLink', name: string]
  | [operation: 'rulesetGeneration']
  | [operation: 'readFifo', path: string]
  | [operation: 'removeEmpty' | 'unmountAndRemove', ...paths: string[]]
  | [operation: 'run', input: string, variableCount: number, ...variablesAndCommand: string[]]
  | [
      operation: 'startDaemon',
      timeoutSeconds: number,
      cwd: string,
      variableCount: number,
      ...variablesAndCommand: string[],
    ]
  | [
      operation: 'startPause',
      cgroupDirectory: string,
      emptyDirectory: string,
      networkPath: string,
      usersPath: string,
      idMap: string,
    ];

/** The system calls whose numbers depend on the architecture. */
export const syscallTable = {
  mount: { x64: 165, arm64: 40 },
  umount2: { x64: 166, arm64: 39 },
  unshare: { x64: 272, arm64: 97 },
  setns: { x64: 308, arm64: 268 },
  unlinkat: { x64: 263, arm64: 35 },
  memfd_create: { x64: 319, arm64: 279 },
  setsid: { x64: 112, arm64: 157 },
  setgroups: { x64: 116, arm64: 159 },
  setresgid: { x64: 119, arm64: 149 },
  setresuid: { x64: 117, arm64: 147 },
  prctl: { x64: 157, arm64: 167 },
} as const;

/** Returns the script's arguments: the numbers in `syscallTable`, or none for another architecture. */
export function syscallNumbers(architecture: NodeJS.Architecture): string[] {
  if (architecture !== 'x64' && architecture !== 'arm64') return [];
  return Object.values(syscallTable).map((numbers) => `${numbers[architecture]}`);
}

export const workerScript: string = String.raw`
use strict;
my ($${Object.keys(syscallTable).join(', $')}) = @ARGV;
# These have the same numbers on every architecture.
my ($open_tree, $move_mount, $close_range, $mount_setattr) = (428, 429, 436, 442);
my ($ENOENT, $EBUSY, $EEXIST, $ENODEV, $ENOTDIR, $ENOTEMPTY) = (2, 16, 17, 19, 20, 39);
my ($AT_FDCWD, $AT_EMPTY_PATH, $AT_REMOVEDIR, $O_CLOEXEC) = (-100, 0x1000, 0x200, 0x80000);
my ($CLONE_NEWUSER, $CLONE_NEWNET, $MS_BIND, $UMOUNT_NOFOLLOW) = (0x10000000, 0x40000000, 0x1000, 8);
my ($OPEN_TREE_CLONE, $MOUNT_ATTR_IDMAP, $MOVE_MOUNT_F_EMPTY_PATH) = (1, 0x100000, 4);
my ($AF_INET, $SOCK_DGRAM, $SIOCSIFFLAGS, $IFF_UP, $MFD_CLOEXEC) = (2, 2, 0x8914, 1, 1);
my ($AF_NETLINK, $RTM_DELLINK, $NLM_F_REQUEST, $NLM_F_ACK, $IFLA_IFNAME) = (16, 17, 1, 4, 3);
my ($NETLINK_ROUTE, $NETLINK_NETFILTER, $NLMSG_ERROR, $NFT_MSG_GETGEN, $NFTA_GEN_ID) = (0, 12, 2, 0xa10, 1);
my ($CLONE_NEWIPC, $CLONE_NEWPID, $PR_SET_DUMPABLE, $F_SETFD, $nobody) = (0x8000000, 0x20000000, 4, 2, 65534);
my $agent = getppid;
$0 = 'gantry-syscalls';
$| = 1;

sub call {
  my ($what, $number, @args) = @_;
  my $result = syscall($number, @args);
  die "$what: $!\n" if $result < 0;
  return $result;
}

sub opened {
  my ($mode, $path) = @_;
  open(my $file, $mode, $path) or die "$path: $!\n";
  return $file;
}

sub put { syswrite(opened('>', $_[0]), $_[1]) or die "$_[0]: $!\n" }

sub contents { local $/; return readline($_[0]) // '' }

# Creates namespaces in a child process, and calls $use with the directory of their files.
sub with_namespaces {
  my ($flags, $id_map, $use) = @_;
  pipe(my $ready, my $tell) && pipe(my $wait, my $keep) or die "pipe: $!\n";
  my $pid = fork // die "fork: $!\n";
  if (!$pid) {
    close $keep;
    open(STDIN, '<&', $wait) && open(STDOUT, '>&', $tell) or die "dup: $!\n";
    if (!$unshare) { exec('unshare', '--user', 'sh', '-c', 'echo; read line') or die "unshare: $!\n" }
    call('unshare', $unshare, $flags);
    syswrite($tell, '.');
    sysread($wait, my $end, 1);
    exit;
  }
  close $tell;
  sysread($ready, my $byte, 1) or die "check that the node allows user namespaces\n";
  if ($id_map) { put("/proc/$pid/$_", $id_map) for 'uid_map', 'gid_map' }
  $use->("/proc/$pid/ns");
  kill 'KILL', $pid;
  waitpid($pid, 0);
}

sub new_user_namespace {
  my $users;
  with_namespaces($CLONE_NEWUSER, $_[0], sub { $users = opened('<', "$_[0]/user") });
  return $users;
}

# Replaces this process with a command. The first $count words are its environment variables.
sub execute {
  my ($count, @words) = @_;
  %ENV = map { split /=/, $_, 2 } splice(@words, 0, $count);
  exec { $words[0] } @words or die "$words[0]: $!\n";
}

# Sends one netlink message. Returns the body of the response, or sets $! from an error or an acknowledgement.
sub netlink {
  my ($protocol, $type, $flags, $body) = @_;
  socket(my $socket, $AF_NETLINK, $SOCK_DGRAM, $protocol) or die "socket: $!\n";
  my $response;
  syswrite($socket, pack('L S S x8', 16 + length $body, $type, $NLM_F_REQUEST | $flags) . $body)
    && sysread($socket, $response, 4096) or die "netlink: $!\n";
  close $socket;
  $! = unpack('x4 S', $response) == $NLMSG_ERROR ? -unpack('x16 l', $response) : 0;
  return substr($response, 16);
}

sub exit_code { return $? & 127 ? '' : $? >> 8 }

sub kill_group_at_timeout { local $SIG{PIPE} = 'IGNORE'; warn "timed out\n"; kill 'KILL', -$$ }

# Leaves this process with no privilege, and with none of the node's files. It never executes a program, so only a
# process with CAP_SYS_PTRACE on the node can inspect it once it is not dumpable.
sub enter_task {
  my ($empty, $users) = @_;
  chroot $empty and chdir '/' or die "$empty: $!\n";
  call('setgroups', $setgroups, 0, 0);
  call('setns', $setns, fileno $users, $CLONE_NEWUSER);
  call('unshare', $unshare, $CLONE_NEWPID | $CLONE_NEWIPC);
  # The kernel clears the capabilities only when a process stops being the namespace's root.
  for my $id (0, $nobody) { call('set IDs', $_, $id, $id, $id) for $setresgid, $setresuid }
  call('prctl', $prctl, $PR_SET_DUMPABLE, 0, 0, 0, 0);
}

# The kernel reports a mount point as busy, so this never reads or changes a mounted file system.
sub remove_tree {
  my ($path) = @_;
  my ($flags, $is_emptied) = ($AT_REMOVEDIR, 0);
  # The next agent may use the path again.
  die "the agent has exited\n" if getppid != $agent;
  alarm 5;
  while (syscall($unlinkat, $AT_FDCWD, $path, $flags) < 0 && $! != $ENOENT) {
    if ($! == $ENOTDIR && $flags) { $flags = 0 }
    elsif ($! == $EBUSY) { call("umount $path", $umount2, $path, $UMOUNT_NOFOLLOW) }
    elsif ($! == $ENOTEMPTY && !$is_emptied++) {
      opendir(my $directory, $path) or die "$path: $!\n";
      while (defined(my $name = readdir $directory)) { remove_tree("$path/$name") if $name ne '.' && $name ne '..' }
    }
    else { die "$path: $!\n" }
  }
}

my %operations = (
  mount => sub {
    my ($type, $source, $target, $flags, $data, $cwd) = @_;
    chdir $cwd or die "$cwd: $!\n";
    call("mount $target", $mount, $source, $target, $type, 0 + $flags, $data);
    chdir '/' or die "/: $!\n";
    return;
  },
  mountMapped => sub {
    my ($id_map, @mounts) = @_;
    my $users = new_user_namespace($id_map);
    my $attributes = pack('QQQQ', $MOUNT_ATTR_IDMAP, 0, 0, fileno $users);
    while (my ($owners, $source, $target) = splice(@mounts, 0, 3)) {
      my $tree = call("open_tree $source", $open_tree, $AT_FDCWD, $source, $OPEN_TREE_CLONE | $O_CLOEXEC);
      call("mount_setattr $source", $mount_setattr, $tree, '', $AT_EMPTY_PATH, $attributes, length $attributes)
        if $owners eq 'mapped';
      call("move_mount $target", $move_mount, $tree, '', $AT_FDCWD, $target, $MOVE_MOUNT_F_EMPTY_PATH);
      close opened('<&=', $tree);
    }
    return;
  },
  makeNetwork => sub {
    my ($path, $users_path, $id_map, @sysctls) = @_;
    with_namespaces($CLONE_NEWNET | ($id_map ? $CLONE_NEWUSER : 0), $id_map, sub {
      my ($files) = @_;
      my ($own, $new) = map { opened('<', "$_/net") } '/proc/self/ns', $files;
      call('setns', $setns, fileno $new, $CLONE_NEWNET);
      socket(my $socket, $AF_INET, $SOCK_DGRAM, 0) or die "socket: $!\n";
      ioctl($socket, $SIOCSIFFLAGS, my $request = pack('Z16 s x22', 'lo', $IFF_UP)) or die "lo: $!\n";
      for (@sysctls) {
        my ($name, $value) = split /=/, $_, 2;
        $name =~ tr{.}{/};
        put("/proc/sys/$name", $value) if -e "/proc/sys/$name";
      }
      call('setns', $setns, fileno $own, $CLONE_NEWNET);
      for (($id_map ? ['user', $users_path] : ()), ['net', $path]) {
        my ($type, $target) = @$_;
        close opened('>', $target);
        call("mount $target", $mount, "$files/$type", $target, 0, $MS_BIND, 0);
      }
    });
    return;
  },
  deleteLink => sub {
    netlink($NETLINK_ROUTE, $RTM_DELLINK, $NLM_F_ACK, pack('x16 S S Z16', 20, $IFLA_IFNAME, $_[0]));
    die "$_[0]: $!\n" if $! && $! != $ENODEV;
    return;
  },
  rulesetGeneration => sub {
    my ($attribute, $generation) = unpack('x6 S N', netlink($NETLINK_NETFILTER, $NFT_MSG_GETGEN, 0, pack('x4')));
    die "nftables: $!\n" if $! || $attribute != $NFTA_GEN_ID;
    return $generation;
  },
  readFifo => sub {
    alarm 10;
    length contents(opened('<', $_[0])) or die "$_[0] is empty\n";
    unlink $_[0] or die "$_[0]: $!\n";
    return;
  },
  removeEmpty => sub { rmdir $_ or $! == $ENOENT or die "$_: $!\n" for @_; return },
  unmountAndRemove => sub { remove_tree($_) for @_; return },
  run => sub {
    my ($input, @command) = @_;
    my ($in, $out, $err) = map { opened('+<&=', call('memfd_create', $memfd_create, 'io', $MFD_CLOEXEC)) } 1 .. 3;
    syswrite($in, $input) == length $input && sysseek($in, 0, 0) or die "input: $!\n";
    my $pid = fork // die "fork: $!\n";
    if (!$pid) {
      open(STDIN, '<&', $in) && open(STDOUT, '>&', $out) && open(STDERR, '>&', $err) or die "dup: $!\n";
      execute(@command);
    }
    local $SIG{ALRM} = \&kill_group_at_timeout;
    waitpid($pid, 0);
    return (exit_code(), map { seek($_, 0, 0); contents($_) } $out, $err);
  },
  # Runs a program that detaches itself. Returns its exit code, and the first line that it writes to descriptor 3.
  startDaemon => sub {
    my ($timeout_seconds, $cwd, @command) = @_;
    alarm $timeout_seconds;
    pipe(my $report, my $tell) or die "pipe: $!\n";
    my $pid = fork // die "fork: $!\n";
    if (!$pid) {
      close $report;
      # Descriptor 3 is the lowest free one now.
      my $third = opened('>&', $tell);
      fileno $third == 3 && fcntl($third, $F_SETFD, 0) or die "dup: $!\n";
      open(STDIN, '<', '/dev/null') && open(STDOUT, '>', '/dev/null') && open(STDERR, '>', '/dev/null') or die;
      eval { chdir $cwd or die "$cwd: $!\n"; execute(@command) };
      syswrite($third, $@);
      exit 127;
    }
    close $tell;
    local $SIG{ALRM} = \&kill_group_at_timeout;
    my $line = readline($report) // '';
    waitpid($pid, 0);
    return (exit_code(), $line);
  },
  # Starts process 1 of a task's shared PID and IPC namespaces, which only reaps orphans. Returns its PID.
  startPause => sub {
    my ($cgroup, $empty, $network_path, $users_path, $id_map) = @_;
    my $users = $users_path ? opened('<', $users_path) : new_user_namespace($id_map);
    mkdir $cgroup or $! == $EEXIST or die "$cgroup: $!\n";
    pipe(my $report, my $tell) or die "pipe: $!\n";
    my $pid = fork // die "fork: $!\n";
    if (!$pid) {
      put("$cgroup/cgroup.procs", $$);
      # The OOM killer must prefer the containers. Without CAP_SYS_RESOURCE, their scores cannot be lowered either.
      eval { put('/proc/self/oom_score_adj', -998) };
      if ($network_path) { my $network = opened('<', $network_path); call('setns', $setns, fileno $network, $CLONE_NEWNET) }
      call('setsid', $setsid);
      $0 = 'pause';
      $SIG{CHLD} = 'IGNORE';
      enter_task($empty, $users);
      my $pause = fork // die "fork: $!\n";
      if ($pause) { syswrite($tell, $pause); exit }
      call('close_range', $close_range, 0, 0x7fffffff, 0);
      sleep while 1;
    }
    close $tell;
    my $pause = contents($report) or die "the pause process did not start\n";
    waitpid($pid, 0);
    return $pause;
  },
);

while (my $line = <STDIN>) {
  chomp $line or last;
  my ($name, @args) = map { pack 'H*', $_ } split /,/, $line, -1;
  alarm 60;
  my @results = $operations{$name}->(@args);
  alarm 0;
  print join(',', map { unpack 'H*', $_ } @results), "\n";
}
`;
