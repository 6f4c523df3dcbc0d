/** Reads from member clusters, for `--all-clusters` and `--cluster`. A member that fails does not hide the others. */
import type { MemberSummary } from '../../api/kinds/fleet/member-state.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import type { Client } from '../../client/client.ts';
import type { Output } from '../../lib/terminal/output.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { listMembers } from '../../operations/fleet/member-client.ts';
import { exitCodes, failureText, reportFailure } from '../output/failure.ts';

export interface MemberOptions {
  cluster?: string | undefined;
  allClusters?: boolean | undefined;
}

export function selectsMembers({ cluster, allClusters }: MemberOptions): boolean {
  if (cluster !== undefined && allClusters)
    throw new UsageError('--all-clusters cannot be combined with --cluster');
  return cluster !== undefined || allClusters === true;
}

/** Returns the members that the namespace may use, or all members; with `name`, only that one. */
export async function selectMembers(
  hub: Client,
  namespace: string | undefined,
  name: string | undefined,
): Promise<MemberSummary[]> {
  const members = await listMembers(hub, namespace);
  const selected = members.filter((member) => name === undefined || member.name === name);
  if (selected.length > 0) return selected;
  const missing = name === undefined ? 'no member cluster found' : `member cluster "${name}" not found`;
  const known = members.map((each) => each.name).join(', ') || 'none';
  throw new ApiError(
    'NotFound',
    `${missing}; ${namespace === undefined ? 'the hub has' : `namespace ${namespace} may use`}: ${known}`,
  );
}

/** Returns each item with the name of its member. Reports each failure, and returns the command's exit code. */
export async function readMembers<T>(
  members: readonly MemberSummary[],
  io: Output,
  read: (member: MemberSummary) => Promise<T[]>,
): Promise<{ items: [string, T][]; exitCode: number }> {
  let exitCode: number = exitCodes.ok;
  const readOne = async (member: MemberSummary): Promise<[string, T][]> => {
    try {
      return (await read(member)).map((item) => [member.name, item]);
    } catch (error) {
      const [subject, text] = [`member cluster "${member.name}"`, failureText(error)];
      exitCode = reportFailure(text.startsWith(subject) ? text : `${subject}: ${text}`, io);
      return [];
    }
  };
  const items = (await Promise.all(members.map(readOne))).flat();
  return { items, exitCode };
}
