/** Reads from member clusters, for `--all-clusters` and `--cluster`. A member that fails does not hide the others. */
import type { MemberSummary } from '../../api/kinds/fleet/member-state.ts';
import { ApiError, hasReason } from '../../api/meta/api-error.ts';
import type { Output } from '../../lib/terminal/output.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { listMembers } from '../../operations/fleet/member-client.ts';
import { exitCodes, failureText, reportFailure } from '../output/failure.ts';
import type { Session } from '../session.ts';

export interface MemberOptions {
  cluster?: string | undefined;
  allClusters?: boolean | undefined;
}

export function selectsMembers({ cluster, allClusters }: MemberOptions): boolean {
  if (cluster !== undefined && allClusters)
    throw new UsageError('--all-clusters cannot be combined with --cluster');
  return cluster !== undefined || allClusters === true;
}

/**
 * Selects the members of the current namespace, or those of all namespaces. `visible` is for what belongs to no
 * namespace. It selects all members, unless the user has named a namespace or may not list them all.
 */
export type MemberScope = 'namespace' | 'all' | 'visible';

/** Also returns the namespace whose members these are, unless they are all members. */
export async function membersIn(
  hub: Session,
  scope: MemberScope,
): Promise<{ members: MemberSummary[]; namespace: string | undefined }> {
  const isAll = scope === 'all' || (scope === 'visible' && !hub.namespaceFlag);
  const namespace = isAll ? undefined : hub.namespace;
  try {
    return { members: await listMembers(hub.client, namespace), namespace };
  } catch (error) {
    if (scope === 'visible' && isAll && hasReason(error, 'Forbidden')) return membersIn(hub, 'namespace');
    throw error;
  }
}

/** Returns the members in the scope; with `name`, only that one. Throws if there is none. */
export async function selectMembers(
  hub: Session,
  scope: MemberScope,
  name: string | undefined,
): Promise<MemberSummary[]> {
  const { members, namespace } = await membersIn(hub, scope);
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
