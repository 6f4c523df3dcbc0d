/**
 * Files as a user namespace sees them: what belongs to user 0 on the disk belongs to the container's root, and
 * the other way round. Nothing is copied and no owner is changed: each source gets an idmapped mount
 * (mount_setattr(2), Linux 5.12; below an overlay 5.19; from memory, where Secrets are, 6.3).
 *
 * Neither Node nor this generation of mount(8) knows that call, so a few lines of Perl make it; Perl belongs to
 * the base system of the distributions.
 */
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { messageOf } from '../../../lib/errors.ts';
import { runCommand } from '../../command.ts';
import { runStartCommand } from '../../start-command.ts';
import { removeTaskDirectory } from '../../volumes/task-directory.ts';
import type { UserRange } from '../runtime.ts';

export const userRangeSize = 65_536;

export interface MappedMount {
  /** What is mounted below it does not come along. */
  source: string;
  /** Must be there, a directory or a file as the source is. */
  target: string;
  /** Its owners stay those of the node: for what the kernel maps no ids of. */
  keepsOwners?: true;
}

/** The numbers are the same on every architecture. A failed mount ends it with what failed. */
const script = `
use strict;
my ($base, $size, @mounts) = @ARGV;
my $pid = open(my $keep, '|-', 'unshare', '--user', 'cat') or die "unshare: $!\\n";
my $own = readlink('/proc/self/ns/user');
for (1 .. 2000) { last if readlink("/proc/$pid/ns/user") ne $own; select(undef, undef, undef, 0.001); }
for my $kind ('uid', 'gid') {
  open(my $map, '>', "/proc/$pid/\${kind}_map") or die "map: $!\\n";
  syswrite($map, "0 $base $size\\n") or die "map: $!\\n";
}
open(my $ns, '<', "/proc/$pid/ns/user") or die "namespace: $!\\n";
my ($here, $none) = (-100, '');
while (my ($owners, $source, $target) = splice(@mounts, 0, 3)) {
  my $tree = syscall(428, $here, $source, 1 | 0x80000);
  die "open_tree $source: $!\\n" if $tree < 0;
  my $attributes = pack('QQQQ', 0x100000, 0, 0, fileno($ns));
  die "mount_setattr $source: $!\\n" if $owners eq 'mapped' && syscall(442, $tree, $none, 0x1000, $attributes, length $attributes);
  die "move_mount $target: $!\\n" if syscall(429, $tree, $none, $here, $target, 4);
}
kill 'KILL', $pid;
`;

/** Throws ApiError InternalError with what cannot be mapped. */
export async function mountMapped({ base }: UserRange, mounts: readonly MappedMount[]): Promise<void> {
  const words = mounts.flatMap(({ source, target, keepsOwners }) => [
    keepsOwners ? 'kept' : 'mapped',
    source,
    target,
  ]);
  await runStartCommand('perl', ['-e', script, String(base), String(userRangeSize), ...words]);
}

/** Why containers cannot have users of their own here, tried rather than guessed; undefined when they can. */
export async function idMappingProblem(directory: string): Promise<string | undefined> {
  const home = join(directory, 'preflight-users');
  const names = ['lower', 'mapped', 'upper', 'work', 'merged', 'memory', 'mapped-memory'];
  const places = names.map((name) => join(home, name));
  const [lower = '', mapped = '', upper, work, merged = '', memory = '', mappedMemory = ''] = places;
  try {
    // An agent that was killed here has left its mounts.
    await removeTaskDirectory(home);
    for (const place of places) await mkdir(place, { recursive: true });
    await writeFile(join(lower, 'file'), '');
    await runCommand('mount', ['-t', 'tmpfs', 'tmpfs', memory]);
    await mountMapped({ base: userRangeSize }, [
      { source: lower, target: mapped },
      { source: memory, target: mappedMemory },
    ]);
    const options = `lowerdir=${mapped},upperdir=${upper},workdir=${work}`;
    await runCommand('mount', ['-t', 'overlay', 'overlay', '-o', options, merged]);
    return undefined;
  } catch (error) {
    return messageOf(error);
  } finally {
    await removeTaskDirectory(home);
  }
}
