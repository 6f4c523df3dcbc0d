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
  | [operation: 'readFifo', path: string]
  | [operation: 'removeEmpty' | 'unmountAndRemove', ...paths: string[]]
  | [operation: 'run', input: string, variableCount: number, ...variablesAndCommand: string[]];

/** The script's arguments: the numbers of mount, umount2, unshare, setns, unlinkat and memfd_create. */
export const syscallNumbers: Partial<Record<NodeJS.Architecture, number[]>> = {
  x64: [165, 166, 272, 308, 263, 319],
  arm64: [40, 39, 97, 268, 35, 279],
};

export const workerScript: string = String.raw`
use strict;
my ($mount, $umount, $unshare, $setns, $unlinkat, $memfd_create) = @ARGV;
# These three have the same numbers on every architecture.
my ($open_tree, $move_mount, $mount_setattr) = (428, 429, 442);
my ($ENOENT, $EBUSY, $ENOTDIR, $ENOTEMPTY) = (2, 16, 20, 39);
my ($AT_FDCWD, $AT_EMPTY_PATH, $AT_REMOVEDIR, $O_CLOEXEC) = (-100, 0x1000, 0x200, 0x80000);
my ($CLONE_NEWUSER, $CLONE_NEWNET, $MS_BIND, $UMOUNT_NOFOLLOW) = (0x10000000, 0x40000000, 0x1000, 8);
my ($OPEN_TREE_CLONE, $MOUNT_ATTR_IDMAP, $MOVE_MOUNT_F_EMPTY_PATH) = (1, 0x100000, 4);
my ($AF_INET, $SOCK_DGRAM, $SIOCSIFFLAGS, $IFF_UP, $MFD_CLOEXEC) = (2, 2, 0x8914, 1, 1);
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

# The kernel reports a mount point as busy, so this never reads or changes a mounted file system.
sub remove_tree {
  my ($path) = @_;
  my ($flags, $is_emptied) = ($AT_REMOVEDIR, 0);
  # The next agent may use the path again.
  die "the agent has exited\n" if getppid != $agent;
  alarm 5;
  while (syscall($unlinkat, $AT_FDCWD, $path, $flags) < 0 && $! != $ENOENT) {
    if ($! == $ENOTDIR && $flags) { $flags = 0 }
    elsif ($! == $EBUSY) { call("umount $path", $umount, $path, $UMOUNT_NOFOLLOW) }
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
    my $users;
    with_namespaces($CLONE_NEWUSER, $id_map, sub { $users = opened('<', "$_[0]/user") });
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
  readFifo => sub {
    alarm 10;
    length contents(opened('<', $_[0])) or die "$_[0] is empty\n";
    unlink $_[0] or die "$_[0]: $!\n";
    return;
  },
  removeEmpty => sub { rmdir $_ or $! == $ENOENT or die "$_: $!\n" for @_; return },
  unmountAndRemove => sub { remove_tree($_) for @_; return },
  run => sub {
    my ($input, $count, @words) = @_;
    my ($in, $out, $err) = map { opened('+<&=', call('memfd_create', $memfd_create, 'io', $MFD_CLOEXEC)) } 1 .. 3;
    syswrite($in, $input) == length $input && sysseek($in, 0, 0) or die "input: $!\n";
    my $pid = fork // die "fork: $!\n";
    if (!$pid) {
      %ENV = map { split /=/, $_, 2 } splice(@words, 0, $count);
      open(STDIN, '<&', $in) && open(STDOUT, '>&', $out) && open(STDERR, '>&', $err) or die "dup: $!\n";
      exec { $words[0] } @words or die "$words[0]: $!\n";
    }
    local $SIG{ALRM} = sub { local $SIG{PIPE} = 'IGNORE'; warn "timed out\n"; kill 'KILL', -$$ };
    waitpid($pid, 0);
    return ($? & 127 ? '' : $? >> 8, map { seek($_, 0, 0); contents($_) } $out, $err);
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
