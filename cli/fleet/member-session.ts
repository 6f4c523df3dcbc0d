/** Directs the reads of a command to a member cluster, for the `--cluster` flag. */
import type { MemberSummary } from '../../api/kinds/fleet/member-state.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { listMembers, workloadClient } from '../../operations/fleet/member-client.ts';
import type { Session } from '../session.ts';

export async function memberSession(
  hub: Session,
  name: string,
): Promise<Session & { member: MemberSummary }> {
  const members = await listMembers(hub.client, hub.namespace);
  const member = members.find((each) => each.name === name);
  if (member) return { ...hub, member, client: workloadClient(hub.client, member) };
  const known = members.map((each) => each.name).join(', ') || 'none';
  throw new ApiError(
    'NotFound',
    `member cluster "${name}" not found; namespace ${hub.namespace} may use: ${known}`,
  );
}
