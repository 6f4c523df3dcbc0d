/** Prints the progress of rollouts and runs for `apply --wait`, `rollout status` and `trigger --wait`. */
import type { KubeObject } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { printable } from '../../lib/terminal/output.ts';
import type { WaitTarget } from '../../operations/objects/object-wait.ts';
import { type FollowOptions, followProgress } from '../../operations/progress/follow.ts';
import type { CommandContext } from '../command.ts';

/** Returns when the object is done, and throws the errors of `followProgress`. */
export function printProgress(
  { io, clock, signal }: Pick<CommandContext, 'io' | 'clock' | 'signal'>,
  client: Client,
  { resource, key, ...options }: WaitTarget<KubeObject> & Omit<FollowOptions, 'onUpdate'>,
): Promise<void> {
  const onUpdate = (text: string): void => io.out(printable(`${text}\n`, io));
  return followProgress({ client, clock, signal }, { resource, key }, { ...options, onUpdate });
}
