/** Directs the reads of a command to a member cluster, for the `--cluster` flag. */
import type { MemberSummary } from '../../api/kinds/fleet/member-state.ts';
import { workloadClient } from '../../operations/fleet/member-client.ts';
import type { Session } from '../session.ts';
import { type MemberScope, selectMembers } from './read-members.ts';

export async function memberSession(
  hub: Session,
  name: string,
  scope: MemberScope = 'namespace',
): Promise<Session & { member: MemberSummary }> {
  const [member] = (await selectMembers(hub, scope, name)) as [MemberSummary];
  return { ...hub, member, client: workloadClient(hub.client, member) };
}
