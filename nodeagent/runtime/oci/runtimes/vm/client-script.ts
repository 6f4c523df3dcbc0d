/**
 * The Perl program through which a node reaches the containers in a virtual machine (control-protocol.ts). It takes
 * runc's command line, with the PID of the machine's QEMU as `--root`:
 *
 *   create   creates a container, and leaves a process that relays its streams and exits with its exit code
 *   exec     runs a command in a container, and relays its streams
 *   connect  relays its streams to a port on the task's loopback interface; writes to descriptor 3 once connected
 *   clock    waits until the guest answers, and sets its time
 *
 * The guest's runc executes any other command. The program ends with exit code 137 if the machine does.
 */
import { controlLink, sharedPerl } from './control-protocol.ts';

export const clientScript: string = String.raw`${sharedPerl}
my ($SO_LINGER, $SO_SNDTIMEO, $gettimeofday, $ioctl, $O_RDWR_NOCTTY) = (13, 21, 96, 16, 0x102);
my ($TCGETS, $TCSETS, $TIOCSCTTY, $TIOCGWINSZ, $TIOCSPTLCK, $TIOCGPTPEER) = (0x5401, 0x5402, 0x540e, 0x5413, 0x40045431, 0x5441);

my %option;
sub take_options {
  while (@ARGV && $ARGV[0] =~ /^--([^=]+)(?:=(.*))?$/s) {
    my ($name, $value) = ($1, $2);
    shift @ARGV;
    $option{$name} = $value // ($name eq 'tty' || shift @ARGV);
  }
}
take_options();
my $verb = shift @ARGV;

sub fail {
  my ($message, $code) = @_;
  $message =~ s/\s+$//;
  (my $quoted = $message) =~ s/([\x00-\x1f"\\])/sprintf('\\u%04x', ord $1)/ge;
  write_file($option{log}, qq({"msg":"$quoted"}\n)) if $option{log};
  print STDERR "$message\n";
  exit $code;
}
sub machine_ended { fail('the virtual machine has stopped', 137) }

# Inside the machine's own container, there is no PID and no namespace to enter.
my $machine = -1;
if ($option{root}) {
  $machine = syscall($pidfd_open, $option{root} + 0, 0);
  machine_ended() if $machine < 0 || syscall($setns, $machine, $CLONE_NEWNET) < 0;
}

# The kernel would repeat an unanswered request only after a second, so each attempt has a shorter timeout.
my $guest;
for (my $micros = 50_000; ; $micros = int($micros * 1.1)) {
  socket($guest, $AF_INET, $SOCK_STREAM, 0) or die "socket: $!\n";
  bind($guest, inet_address('${controlLink.node}', 0)) or fail("the link to the virtual machine is gone: $!", 137);
  setsockopt($guest, $SOL_SOCKET, $SO_SNDTIMEO, pack('q q', $micros / 1e6, $micros % 1e6));
  last if connect($guest, inet_address('${controlLink.guest}', ${controlLink.port}));
  machine_ended() if (poll_for(10, $machine, $POLLIN))[0];
  close $guest;
}
setsockopt($guest, $SOL_SOCKET, $SO_SNDTIMEO, pack('q q', 0, 0));
setsockopt($guest, $SOL_SOCKET, $SO_LINGER, pack('i i', 1, 0));
setsockopt($guest, $IPPROTO_TCP, $TCP_NODELAY, 1);

sub request { send_frame($guest, 'R', pack('(Z*)*', @_)) }

sub next_frame {
  my $wait = sub { (poll_for(-1, fileno $guest, $POLLIN, $machine, $POLLIN))[0] };
  my @frame = read_frame($guest, $chunk_bytes, $wait) or machine_ended();
  return @frame;
}

sub start {
  request(@_);
  my ($type, $message) = next_frame();
  fail($message, 255) if $type ne 'S';
}

sub relay_output {
  while (my ($type, $payload) = next_frame()) {
    write_all($type eq 'O' ? \*STDOUT : \*STDERR, $payload) if $type eq 'O' || $type eq 'E';
    fail($payload, 255) if $type eq 'N';
    next if $type ne 'X';
    my ($code, $saw_oom_kill) = unpack('C C', $payload);
    write_file($option{'oom-file'}, '') if $saw_oom_kill && $option{'oom-file'};
    exit $code;
  }
}

sub relay_input {
  my ($is_terminal) = @_;
  my $is_resized = $is_terminal;
  $SIG{WINCH} = sub { $is_resized = 1 };
  while (1) {
    while ($is_resized) {
      ($is_resized, my $size) = (0, "\0" x 8);
      send_frame($guest, 'W', substr($size, 0, 8)) if ioctl(STDIN, $TIOCGWINSZ, $size) && unpack('S', $size);
    }
    my $count = sysread(STDIN, my $bytes, $chunk_bytes);
    next if !defined $count && $! == $EINTR;
    send_frame($guest, 'I', $count ? $bytes : '') && $count or return;
  }
}

# The guest's terminal echoes and edits the input, so the node's must pass every byte unchanged.
sub make_raw {
  my $settings = "\0" x 64;
  ioctl($_[0], $TCGETS, $settings) or die "terminal: $!\n";
  substr($settings, $_, 4) = "\0" x 4 for 0, 4, 12;
  ioctl($_[0], $TCSETS, $settings) or die "terminal: $!\n";
}

# Creates a terminal, and hands its controlling end to conmon. Returns the other end.
sub terminal_for_conmon {
  sysopen(my $master, '/dev/ptmx', $O_RDWR_NOCTTY) or die "/dev/ptmx: $!\n";
  ioctl($master, $TIOCSPTLCK, my $unlocked = pack('i', 0)) or die "terminal: $!\n";
  my $terminal = opened('+<&=', syscall($ioctl, fileno $master, $TIOCGPTPEER, $O_RDWR_NOCTTY));
  make_raw($terminal);
  socket(my $conmon, $AF_UNIX, $SOCK_STREAM, 0) or die "socket: $!\n";
  connect($conmon, unix_address($option{'console-socket'})) or die "conmon's socket: $!\n";
  pass_descriptor($sendmsg, $conmon, fileno $master);
  return $terminal;
}

sub run_process {
  take_options();
  my $is_terminal = $option{tty} || $option{'console-socket'};
  my $input = $is_terminal ? 'terminal' : -c STDIN ? 'none' : 'pipe';
  make_raw(\*STDIN) if $option{tty};
  send_frame($guest, 'F', read_file($option{process} // "$option{bundle}/config.json"));
  start($verb, $ARGV[0], $input);
  my $terminal = $option{'console-socket'} && terminal_for_conmon();
  my $pid = $verb eq 'create' ? forked() : $$;
  write_file($option{'pid-file'}, $pid) if $pid;
  exit if $pid && $pid != $$;
  if ($terminal) {
    syscall($setsid);
    ioctl($terminal, $TIOCSCTTY, 0) && open(STDIN, '<&', $terminal) && open(STDOUT, '>&', $terminal) or die "terminal: $!\n";
  }
  in_background(sub { relay_input($is_terminal) }) if $input ne 'none';
}

if ($verb eq 'create' || $verb eq 'exec') {
  run_process();
} elsif ($verb eq 'connect') {
  start($verb, @ARGV);
  write_all(opened('>&=', 3), '+');
  in_background(sub { relay_input(0) });
} elsif ($verb eq 'clock') {
  syscall($gettimeofday, my $now = "\0" x 16, 0);
  request('clock', unpack('q q', $now));
} else {
  my $input = $verb eq 'update' && do { local $/; <STDIN> };
  send_frame($guest, 'F', $input) if $input;
  request($verb, @ARGV);
}
relay_output();
`;
